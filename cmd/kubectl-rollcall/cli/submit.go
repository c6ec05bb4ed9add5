package cli

import (
	"context"
	"errors"
	"fmt"
	"os/user"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

// submit submits the operation. Unless the user does not wait, it follows the run and returns its error.
func (t *target) submit(cmd *cobra.Command, flags runner, values operation.Values) error {
	by, run, err := t.start(cmd.Context(), flags.job, t.request(cmd, flags, values))
	if err != nil {
		return err
	}
	t.run = run
	fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", run, t.what)
	watch := runs.Watch{StartTimeout: startTimeout, Withdraw: true}
	if flags.wait || isDryRun(values) {
		return t.attend(cmd, by, watch, isDryRun(values))
	}
	// Without a controller, the Workflow would start whenever one appears.
	if workflows, ok := by.(*runs.Workflows); ok {
		watch.Waiting = func(reason string) { fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", reason) }
		if err := workflows.AwaitStart(cmd.Context(), run, watch); err != nil {
			return err
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), "submitted; for its progress and result, run:", followLine(cmd, run))
	return nil
}

// attend prints the progress of the target's run until it ends, and returns its error.
func (t *target) attend(cmd *cobra.Command, by runs.Runner, watch runs.Watch, dryRun bool) error {
	ctx, out, run := cmd.Context(), cmd.OutOrStdout(), t.run
	logs := follow(ctx, t.session, callerOf(cmd), run.Pods(), out, cmd.ErrOrStderr())
	watch.Waiting = logs.waiting
	end, early, err := t.await(ctx, by, watch, logs, dryRun)
	if early {
		logs.awaitRelease()
	}
	t.results = logs.stop(err == nil && !early)
	if ctx.Err() != nil && !early {
		return fault.New(fault.Transient, "stopped following %s, which continues", run).Hint("%s", followLine(cmd, run))
	}
	if err != nil {
		return err
	}
	if !early && !dryRun {
		n, err := t.session.Store.Get(ctx)
		if err != nil {
			return fault.Wrap(err, "cannot read the result of %s", run)
		}
		end = end.Recorded(n, string(t.session.Common.Operation))
	}
	if !end.Succeeded && end.Busy() { // the step's message lists every field of the lock in one line
		if err := currentHolder(ctx, t.session, t.network, run.String()+" could not acquire the lock; nothing was changed"); err != nil {
			return err
		}
	}
	if end.Succeeded {
		fmt.Fprintln(out, paint(out, green, "done"))
	}
	return end.Err(run)
}

func (t *target) request(cmd *cobra.Command, flags runner, values operation.Values) runs.Request {
	op := operation.Of(t.session.Common.Operation)
	parameters := map[string]string{}
	// Each value becomes a container's variable, in which Kubernetes expands $(NAME) and $$.
	set := func(name, value string) { parameters[name] = strings.ReplaceAll(value, "$", "$$") }
	for name, value := range values {
		set(name, value)
	}
	if t.parameter != "" {
		set(t.parameter, t.value)
	}
	if u, err := user.Current(); err == nil {
		set(operation.ParamUser, u.Username)
	}
	return runs.Request{
		Name: string(op.Name) + "-" + rand.String(5), Template: string(op.Name), Network: t.network.Name,
		Parameters: parameters, Required: requested(cmd, op, values), Instance: flags.id(cmd),
	}
}

// start submits a request to Argo. It creates a Job if asJob is true or Argo is not installed.
func (t *target) start(ctx context.Context, asJob bool, r runs.Request) (runs.Runner, runs.Run, error) {
	clients := t.session.Clients
	if !asJob {
		workflows, err := runs.Connect(t.session.Config, clients.Namespace)
		if err != nil {
			return nil, runs.Run{}, err
		}
		if run, err := workflows.Submit(ctx, r); !errors.Is(err, runs.ErrNoArgo) {
			return workflows, run, err
		}
	}
	jobs := runs.Jobs{Kube: clients.Kube, Namespace: clients.Namespace}
	run, err := jobs.Submit(ctx, r)
	return jobs, run, err
}
