package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// submit submits the operation as a run, which is an Argo Workflow or a Job. Unless --wait=false is set, it follows
// the run and returns its error.
func (t *target) submit(cmd *cobra.Command, flags runnerFlags, values operation.Values) error {
	runner, run, err := t.startRun(cmd.Context(), flags.asJob, t.buildRequest(cmd, flags, values))
	if err != nil {
		return err
	}
	t.run = run
	fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", run, t.description)
	followOptions := runs.FollowOptions{StartTimeout: workflowStartTimeout, DeleteIfNotStarted: true}
	if flags.wait || isDryRun(values) {
		return t.followRun(cmd, runner, followOptions, isDryRun(values))
	}
	// Wait for a controller even with --wait=false. Otherwise the Workflow could start much later, when a controller
	// appears.
	if workflows, ok := runner.(*runs.Workflows); ok {
		followOptions.OnWaiting = func(reason string) { fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", reason) }
		if err := workflows.AwaitStart(cmd.Context(), run, followOptions); err != nil {
			return err
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), "submitted; for its progress and result, run:", followCommandLine(cmd, run))
	return nil
}

// followRun prints the progress of the target's run until it ends, and returns its error.
func (t *target) followRun(cmd *cobra.Command, runner runs.Runner, followOptions runs.FollowOptions, dryRun bool) error {
	ctx, out, run := cmd.Context(), cmd.OutOrStdout(), t.run
	logs := followLogs(ctx, t.session, newLogPrinter(callerFromFlags(cmd), out, cmd.ErrOrStderr(), !dryRun && !isVerbose(cmd)), run.PodSelector())
	followOptions.OnWaiting = logs.printWaitReason
	// succeededEarly means that the ValidatorNetwork's status has recorded the success before the Workflow or Job has ended.
	outcome, succeededEarly, err := t.awaitRun(ctx, runner, followOptions, logs, dryRun)
	if succeededEarly {
		logs.awaitLockRelease()
	}
	t.results = logs.stop(err == nil && !succeededEarly)
	if ctx.Err() != nil && !succeededEarly {
		return fault.New(fault.Transient, "stopped following %s, which continues", run).WithAdvice("%s", followCommandLine(cmd, run))
	}
	if err != nil {
		return err
	}
	if !succeededEarly && !dryRun {
		n, err := t.session.Store.Get(ctx)
		if err != nil {
			return fault.Wrap(err, "cannot read the result of %s", run)
		}
		outcome, t.record = outcome.CorrectedByStatus(n, t.session.Common.Operation), network.FindOperation(n, run.UID, t.session.Common.Operation)
	}
	// If the lock was busy, the run's own error lists every field of the lock in one long line. Prefer a shorter error.
	if !outcome.Succeeded && outcome.IsLockBusy() {
		if err := errorIfLockHeld(ctx, t.session, t.network, run.String()+" could not acquire the lock; nothing was changed"); err != nil {
			return err
		}
	}
	if outcome.Succeeded {
		fmt.Fprintln(out, colourize(out, green, "done"))
	}
	return outcome.Err(run)
}

func (t *target) buildRequest(cmd *cobra.Command, flags runnerFlags, values operation.Values) runs.Request {
	op := operation.Get(t.session.Common.Operation)
	parameters := map[string]string{}
	// Each value becomes an environment variable of a container. Kubernetes expands $(NAME) and $$ there, so escape every $.
	set := func(name, value string) { parameters[name] = strings.ReplaceAll(value, "$", "$$") }
	for name, value := range values {
		set(name, value)
	}
	if t.argumentName != "" {
		set(t.argumentName, t.argumentValue)
	}
	set(operation.ParamUser, kubernetesUser(cmd.Context(), t.session.Clients))
	return runs.Request{
		Name: string(op.Name) + "-" + rand.String(5), Template: string(op.Name), Network: t.network.Name,
		Parameters: parameters, RequiredParameters: explicitParameters(cmd, op, values), InstanceID: flags.instanceID(cmd),
	}
}

// kubernetesUser returns the name under which the API server knows the caller; empty if it is unknown.
func kubernetesUser(ctx context.Context, clients *kube.Clients) string {
	review, err := clients.Kube.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	if err != nil {
		return ""
	}
	return review.Status.UserInfo.Username
}

// startRun submits a request as an Argo Workflow. It creates a Job instead if asJob is true or Argo is not installed.
func (t *target) startRun(ctx context.Context, asJob bool, request runs.Request) (runs.Runner, runs.Run, error) {
	clients := t.session.Clients
	if !asJob {
		workflows, err := runs.NewWorkflows(t.session.Config, clients.Namespace)
		if err != nil {
			return nil, runs.Run{}, err
		}
		if run, err := workflows.Submit(ctx, request); !errors.Is(err, runs.ErrNoArgo) {
			return workflows, run, err
		}
	}
	jobs := runs.Jobs{Kube: clients.Kube, Namespace: clients.Namespace}
	run, err := jobs.Submit(ctx, request)
	return jobs, run, err
}
