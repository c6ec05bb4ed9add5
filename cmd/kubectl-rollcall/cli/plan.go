package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/cobra"
	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/loadkeys"
	"github.com/rollcall-dev/rollcall/steps/plan"
)

func (o *options) plan() *cobra.Command {
	var argo runner
	cmd := &cobra.Command{
		Use:   "plan N",
		Short: "Show what bringing the network to N validators would do; nothing is changed",
		Long: `Looks at the cluster and, through the API server, at the nodes. Who may not do
that gets the same plan from a workflow, some seconds later.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := o.aim(cmd, args[0])
			if err != nil {
				return err
			}
			return a.plan(cmd, argo, map[string]string{})
		},
	}
	argo.flag(cmd)
	return cmd
}

// plan shows the plan; by a workflow, with these parameters, where this process can't look by itself.
func (a *aim) plan(cmd *cobra.Command, argo runner, parameters map[string]string) error {
	if missing := a.missing(cmd.Context()); missing != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: asking a workflow\n", missing)
		parameters["dryRun"] = "true"
		return a.submit(cmd, argo, parameters)
	}
	return a.look(cmd.Context(), cmd.OutOrStdout())
}

// look runs the steps that a workflow's dry run consists of in this process.
func (a *aim) look(ctx context.Context, out io.Writer) error {
	d := a.session
	d.Common.DryRun = true
	d.Way = newPodProxy(d.Clients, a.network)
	d.LogTo(slog.New(slog.DiscardHandler)) // each step's result says what matters
	for _, s := range []step.Step{loadkeys.Step.With(loadkeys.Config{}), plan.Step.With(a.planned)} {
		res, err := s.In(ctx, d)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, stepLine(s.Name(), res.Message))
	}
	return nil
}

// missing says why this process can't look by itself; empty when it can.
func (a *aim) missing(ctx context.Context) string {
	if kind := a.network.Spec.Chain.Adapter; !adapters.OnCometBFT(kind) {
		return "the nodes of a chain with adapter " + kind + " are asked inside of the cluster"
	}
	ns := a.network.Namespace
	for _, r := range []authorizationv1.ResourceAttributes{
		{Verb: "create", Resource: "pods", Subresource: "proxy"}, {Verb: "list", Resource: "pods"}, {Verb: "get", Resource: "secrets"},
	} {
		r.Namespace = ns
		review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &r}}
		got, err := a.session.Clients.Kube.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
		if err != nil || !got.Status.Allowed {
			what := r.Resource
			if r.Subresource != "" {
				what += "/" + r.Subresource
			}
			return fmt.Sprintf("you may not %s %s in namespace %s", r.Verb, what, ns)
		}
	}
	return ""
}
