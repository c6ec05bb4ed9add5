package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strings"
	"time"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/runs"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// runner is who is to run an operation: one of Argo's controllers, or Kubernetes alone.
type runner struct {
	instance string
	job      bool
}

const instanceFlag = "instanceid" // as argo calls it

func (r *runner) flag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.job, "without-argo", false, "run it as a plain Job, as where there is no Argo")
	cmd.Flags().StringVar(&r.instance, instanceFlag, os.Getenv("ARGO_INSTANCEID"),
		"instance id of the Argo controller that serves the namespace; found out when not given")
}

// id is nil when it is to be found out.
func (r *runner) id(cmd *cobra.Command) *string {
	if r.instance == "" && !cmd.Flags().Changed(instanceFlag) {
		return nil
	}
	return &r.instance
}

// submit submits the operation and follows it: by Argo or, where there is none, as a Job.
func (a *aim) submit(cmd *cobra.Command, way runner, parameters map[string]string) error {
	operation := string(a.session.Common.Operation)
	parameters[a.parameter] = a.value
	if u, err := user.Current(); err == nil {
		parameters["user"] = u.Username
	}
	// Each becomes a container's variable, where Kubernetes fills in $(NAME) and makes $ of $$.
	for name, text := range parameters {
		parameters[name] = strings.ReplaceAll(text, "$", "$$")
	}
	r := runs.Request{Name: operation + "-" + rand.String(5), Template: operation, Network: a.network.Name, Parameters: parameters, Instance: way.id(cmd)}
	if way.job {
		return a.byJob(cmd, r)
	}
	client, err := runs.Connect(a.session.Config, a.session.Clients.Namespace)
	if err != nil {
		return err
	}
	name, _, err := client.Submit(cmd.Context(), r)
	if errors.Is(err, runs.ErrNoArgo) {
		return a.byJob(cmd, r)
	}
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "workflow %s: %s\n", name, a.what)
	end, err := watchRun(cmd.Context(), a.session, client, name, out, cmd.ErrOrStderr())
	return a.conclude(cmd, "workflow "+name, fmt.Sprintf("argo get -n %s %s", a.network.Namespace, name), end, err, parameters["dryRun"] == "true")
}

// byJob does the same in a plain Job.
func (a *aim) byJob(cmd *cobra.Command, r runs.Request) error {
	if op := a.session.Common.Operation; op == step.Handover || op == step.Rotate { // of one validator: they have no CronJob
		r.Template = string(step.Roll)
		r.Parameters["operation"] = string(op)
	}
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	jobs := runs.Jobs{Kube: a.session.Clients.Kube, Namespace: a.session.Clients.Namespace}
	name, err := jobs.Submit(ctx, r)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "job %s: %s\n", name, a.what)
	stop := tellProgress(ctx, a.session, runs.JobPods(name), out, cmd.ErrOrStderr())
	end, err := jobs.Follow(ctx, name)
	stop(err == nil)
	return a.conclude(cmd, "job "+name, fmt.Sprintf("kubectl -n %s logs -f job/%s", jobs.Namespace, name), end, err, r.Parameters["dryRun"] == "true")
}

// conclude says how a run ended, by the network's record where it has one. look is how to go
// on following it.
func (a *aim) conclude(cmd *cobra.Command, run, look string, end runs.Outcome, err error, dry bool) error {
	if cmd.Context().Err() != nil {
		return fault.New(fault.Transient, "left before the end; the run goes on: %s", look)
	}
	if err != nil {
		return err
	}
	if !dry {
		n, err := a.session.Store.Get(cmd.Context())
		if err != nil {
			return fmt.Errorf("%s has ended; read how: %w", run, err)
		}
		end = end.Recorded(n)
	}
	if !end.Succeeded {
		if end.Code == fault.OK { // no step has reported a cause or a next command
			return fault.New(codeOf(end), "%s failed: %s", run, cmp.Or(end.Message, "the cause is unknown")).Hint("for details: %s", look)
		}
		return fault.New(codeOf(end), "%s failed: %s", run, end.Message)
	}
	fmt.Fprintln(cmd.OutOrStdout(), paint(cmd.OutOrStdout(), green, "done"))
	return nil
}

// codeOf is the plugin's exit code for a run that failed: that of the step that failed last.
func codeOf(end runs.Outcome) fault.Code { return cmp.Or(end.Code, fault.Unexpected) }

// How long a workflow may be without a controller until that is told, and until it is
// withdrawn.
const (
	untakenTold  = 10 * time.Second
	untakenLimit = time.Minute
)

// watchRun shows what a workflow's steps say until it has ended.
func watchRun(ctx context.Context, d *step.Session, client *runs.Client, name string, out, trouble io.Writer) (end runs.Outcome, err error) {
	if err := client.Taken(ctx, name, untakenTold); runs.Untaken(err) && ctx.Err() == nil {
		fmt.Fprintln(trouble, "waiting:", err)
		if err = client.Taken(ctx, name, untakenLimit-untakenTold); runs.Untaken(err) && ctx.Err() == nil {
			gone, derr := client.Withdraw(ctx, name)
			if derr != nil {
				return end, fmt.Errorf("%w; it stays, and runs when one comes: kubectl -n %s delete workflow %s", err, d.Clients.Namespace, name)
			}
			if gone {
				return end, fmt.Errorf("%w; it is withdrawn, nothing was changed", err)
			}
		}
	}
	stop := tellProgress(ctx, d, "workflows.argoproj.io/workflow="+name, out, trouble)
	told := map[string]bool{}
	end, err = client.Follow(ctx, name, func(w *wfv1.Workflow) {
		// Why a pod can't be made is only here: a quota, or who admits it. One word, such as
		// PodInitializing, is what every pod goes through.
		for _, n := range w.Status.Nodes {
			if n.Type == wfv1.NodeTypePod && n.Phase == wfv1.NodePending && strings.Contains(n.Message, " ") && !told[n.Message] {
				told[n.Message] = true
				fmt.Fprintln(trouble, "waiting:", n.Message)
			}
		}
	})
	stop(err == nil)
	return end, err
}

// tellProgress shows what a run's pods say until stop is called; with last, until they have
// said their last words.
func tellProgress(ctx context.Context, d *step.Session, pods string, out, trouble io.Writer) (stop func(last bool)) {
	over, said := make(chan struct{}), make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer close(said)
		follow(ctx, d, pods, over, out, trouble)
	}()
	return func(last bool) {
		defer cancel()
		close(over)
		if !last {
			return
		}
		select { // a log may hang
		case <-said:
		case <-time.After(5 * time.Second):
		}
	}
}
