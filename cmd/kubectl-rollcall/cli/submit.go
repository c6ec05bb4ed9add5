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

// submit submits the operation, follows the run, and returns its error.
func (t *target) submit(cmd *cobra.Command, flags runner, values operation.Values) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	by, run, err := t.start(ctx, flags.job, t.request(cmd, flags, values))
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s: %s\n", run, t.what)
	logs := follow(ctx, t.session, run.Pods(), out, cmd.ErrOrStderr())
	end, early, err := t.await(ctx, by, run, logs, isDryRun(values))
	if early {
		logs.awaitRelease()
	}
	t.results = logs.stop(err == nil && !early)
	if ctx.Err() != nil && !early {
		return fault.New(fault.Transient, "stopped following %s, which continues", run).Hint("%s", run.Inspect())
	}
	if err != nil {
		return err
	}
	if !early && !isDryRun(values) {
		n, err := t.session.Store.Get(ctx)
		if err != nil {
			return fmt.Errorf("cannot read the result of %s: %w", run, err)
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
