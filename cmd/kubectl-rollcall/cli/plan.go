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
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
	"github.com/rollcall-dev/rollcall/steps/loadkeys"
	planstep "github.com/rollcall-dev/rollcall/steps/plan"
)

func (o *options) plan() *cobra.Command {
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
		t, err := o.countTarget(cmd, args[0])
		if err != nil {
			return err
		}
		return output.report(cmd, t, true, func() error { return t.plan(cmd, flags, operation.Values{}) })
	}
	return cmd
}

// planResult is the output of plan. Its JSON is that of the plan step's output.
type planResult struct{ plan.Plan }

func (r planResult) writeText(w io.Writer) error { return r.Write(w) }

// plan prints the operation's plan. If this process cannot compute the plan, it submits a dry run to the cluster.
func (t *target) plan(cmd *cobra.Command, flags runnerFlags, values operation.Values) error {
	if why := t.whyNotLocal(cmd.Context()); why != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "planning with a dry run in the cluster: %s\n", why)
		values[operation.ParamDryRun] = "true"
		return t.submit(cmd, flags, values)
	}
	return t.planLocally(cmd.Context(), callerOf(cmd), cmd.OutOrStdout())
}

// planLocally runs the steps of a dry run in this process.
func (t *target) planLocally(ctx context.Context, to remedy.Caller, out io.Writer) error {
	s := t.session
	s.Common.DryRun, s.Common.AllowPause = true, t.planned.AllowPause
	s.Way = census.NewPodProxy(s.Clients, t.network)
	s.Out, s.Caller = out, to
	s.LogTo(slog.New(slog.DiscardHandler)) // the steps' results are enough
	for _, next := range []step.Step{loadkeys.Step.With(loadkeys.Config{}), planstep.Step.With(t.planned)} {
		res, err := next.In(ctx, s)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, steplog.Line(next.Name(), to.Render(remedy.Attach(res.Message, res.Commands))))
		t.results.Plan = res.Outputs["plan"]
	}
	return nil
}

// whyNotLocal returns why this process cannot compute the plan, or "" if it can.
func (t *target) whyNotLocal(ctx context.Context) string {
	if kind := t.network.Spec.Chain.Adapter; !adapters.OnCometBFT(kind) {
		return "the " + kind + " adapter can query nodes only from inside the cluster"
	}
	if missing := missingPermission(ctx, t.session.Clients, false); missing != "" {
		return missing
	}
	for _, cluster := range rbac.Clusters(t.network) {
		if c := t.session.Clients.In(cluster); c != t.session.Clients {
			if missing := missingPermission(ctx, c, true); missing != "" {
				return missing + kube.InCluster(cluster)
			}
		}
	}
	return ""
}

// missingPermission describes a permission that the user lacks for planning, or returns an empty string. With
// mayBeDown, an unreachable cluster is not reported here, because the plan decides whether the operation needs that
// cluster.
func missingPermission(ctx context.Context, c *kube.Clients, mayBeDown bool) string {
	ns := c.Namespace
	for _, r := range []authorizationv1.ResourceAttributes{
		{Verb: "create", Resource: "pods", Subresource: "proxy"}, {Verb: "list", Resource: "pods"}, {Verb: "get", Resource: "secrets"},
	} {
		r.Namespace = ns
		review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &r}}
		got, err := c.Kube.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
		unreachable := err != nil && !fault.Is(err, fault.Config) && !apierrors.IsUnauthorized(err)
		if mayBeDown && unreachable {
			return ""
		}
		if err != nil || !got.Status.Allowed {
			what := r.Resource
			if r.Subresource != "" {
				what += "/" + r.Subresource
			}
			return fmt.Sprintf("you do not have permission to %s %s in namespace %s", r.Verb, what, ns)
		}
	}
	return ""
}
