package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/cobra"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
	"github.com/rollcall-dev/rollcall/steps/loadkeys"
	planstep "github.com/rollcall-dev/rollcall/steps/plan"
)

func (o *globalOptions) planCommand() *cobra.Command {
	var flags runnerFlags
	cmd := &cobra.Command{
		Use:   "plan N",
		Short: "Show what scaling to N validators would do, without changing anything",
		Long: `Reads the cluster, and queries the nodes through the API server. If you lack permission
for that, a dry run in the cluster computes the same plan, which takes a few seconds longer.`,
		Example: `  kubectl rollcall plan 7
  kubectl rollcall plan 7 -o json | jq '.changes[].pod'`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags.addTo(cmd)
	output := addRunOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		t, err := o.targetForCount(cmd, args[0])
		if err != nil {
			return err
		}
		const dryRun = true
		return output.runAndPrintResult(cmd, t, dryRun, func() error { return t.printPlan(cmd, flags, operation.Values{}) })
	}
	return cmd
}

// planResult is the output of the command plan. Its JSON form is the same as when the plan is computed in the cluster.
type planResult struct{ plan.Plan }

func (r planResult) writeText(w io.Writer) error { return r.Write(w) }

// printPlan prints the operation's plan. If this process cannot compute the plan, it submits a dry run to the cluster.
func (t *target) printPlan(cmd *cobra.Command, flags runnerFlags, values operation.Values) error {
	if reason := t.reasonCannotPlanLocally(cmd.Context()); reason != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "planning with a dry run in the cluster: %s\n", reason)
		values[operation.ParamDryRun] = "true"
		return t.submit(cmd, flags, values)
	}
	return t.planLocally(cmd.Context(), callerFromFlags(cmd), cmd.OutOrStdout())
}

// planLocally computes and prints the plan in this process, with the same two steps that a dry run in the cluster would run: the first loads
// the validators' keys, and the second makes the plan.
func (t *target) planLocally(ctx context.Context, caller remedy.Caller, out io.Writer) error {
	session := t.session
	session.Common.DryRun, session.Common.AllowPause = true, t.planConfig.AllowPause
	session.RPCTransport = census.NewPodProxy(session.Clients, t.network)
	session.Out, session.Caller = out, caller
	if session.Common.Operation == operation.Scale {
		workloads, err := workload.New(session.Clients, t.network).List(ctx)
		if err != nil {
			return err
		}
		session.Common.Operation = network.ScaleDirection(t.network, workloads, int(session.Common.Wanted))
	}
	session.SetLogger(slog.New(slog.DiscardHandler)) // discard the log, because each step's result is printed below
	for _, nextStep := range []step.Step{loadkeys.Step.With(loadkeys.Config{}), planstep.Step.With(t.planConfig)} {
		stepResult, err := nextStep.In(ctx, session)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, steplog.FormatLine(nextStep.Name(), caller.Render(remedy.RestoreAdvice(stepResult.Message, stepResult.Commands))))
		t.results.Plan = stepResult.Outputs["plan"]
	}
	return nil
}

// reasonCannotPlanLocally returns why this process cannot compute the plan, or "" if it can.
func (t *target) reasonCannotPlanLocally(ctx context.Context) string {
	if kind := t.network.Spec.Chain.Adapter; !adapters.UsesCometBFT(kind) {
		return "the " + kind + " adapter can query nodes only from inside the cluster"
	}
	const ignoreUnreachable, mustBeReachable = true, false
	if missing := missingPermission(ctx, t.session.Clients, mustBeReachable); missing != "" {
		return missing
	}
	for _, cluster := range rbac.ClustersNeedingRole(t.network) {
		if clients := t.session.Clients.ForCluster(cluster); clients != t.session.Clients {
			if missing := missingPermission(ctx, clients, ignoreUnreachable); missing != "" {
				return missing + kube.ClusterSuffix(cluster)
			}
		}
	}
	return ""
}

// missingPermission describes a permission that the user lacks for planning, or returns an empty string. If ignoreUnreachable is true, it
// also returns an empty string for an unreachable cluster. Planning then determines whether the operation needs that cluster.
func missingPermission(ctx context.Context, clients *kube.Clients, ignoreUnreachable bool) string {
	ns := clients.Namespace
	for _, access := range []authorizationv1.ResourceAttributes{
		{Verb: "create", Resource: "pods", Subresource: "proxy"}, {Verb: "list", Resource: "pods"}, {Verb: "get", Resource: "secrets"},
	} {
		access.Namespace = ns
		review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &access}}
		response, err := clients.Kube.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
		unreachable := err != nil && !fault.HasCode(err, fault.Config) && !apierrors.IsUnauthorized(err)
		if ignoreUnreachable && unreachable {
			return ""
		}
		if err != nil || !response.Status.Allowed {
			resource := access.Resource
			if access.Subresource != "" {
				resource += "/" + access.Subresource
			}
			return fmt.Sprintf("you do not have permission to %s %s in namespace %s", access.Verb, resource, ns)
		}
	}
	return ""
}
