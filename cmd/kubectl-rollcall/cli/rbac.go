package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/rbac"
)

func (o *options) rbac() *cobra.Command {
	var apply bool
	cmd := &cobra.Command{
		Use:   "rbac",
		Short: "Print or apply the Role that gives Rollcall access to a network",
		Long: `Prints a Role and a RoleBinding for Rollcall's ServiceAccounts. The Role names the
network's StatefulSets, pods and Secrets. No installation file overwrites it.

Apply it again after you add names to the network, raise spec.safety.maxValidators, or
retire validators of a shared StatefulSet. With validators in several clusters, every member
needs the same objects, and --apply covers all of them.`,
		Example: `  kubectl rollcall rbac --apply
  kubectl rollcall rbac > role.yaml   # for Git`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			order, err := workload.NewPartial(s.Clients, n).Order(cmd.Context())
			// A StatefulSet that does not exist yet is assumed to start at ordinal 0.
			if err != nil && (!fault.Is(err, fault.Config) || apierrors.IsForbidden(err)) {
				return err
			}
			grant, out := rbac.ForNetwork(n, order), cmd.OutOrStdout()
			if !apply {
				text, err := grant.YAML()
				if err == nil {
					_, err = out.Write(text)
				}
				return err
			}
			return applyGrant(cmd.Context(), out, s.Clients, grant, rbac.Clusters(n))
		},
	}
	cmd.Flags().BoolVar(&apply, "apply", false, "apply the objects instead of printing them")
	return cmd
}

// applyGrant applies a network's Role in each cluster. It continues after a failure: if a member cluster is lost,
// the other clusters need the Role to replace its validators.
func applyGrant(ctx context.Context, out io.Writer, c *kube.Clients, grant rbac.Grant, clusters []string) error {
	var errs []error
	for _, cluster := range clusters {
		switch err := grant.Apply(ctx, c.In(cluster), false); {
		case err == nil:
			fmt.Fprintf(out, "applied Role and RoleBinding %s/%s%s\n", c.Namespace, grant.Role.Name, kube.InCluster(cluster))
		case cluster == "":
			return err
		default:
			errs = append(errs, kube.FailedIn(cluster, err))
		}
	}
	if len(errs) > 0 {
		return fault.New(fault.CodeOf(errs[0]), "the Role was applied in only %d of %d member clusters",
			len(clusters)-len(errs), len(clusters)).
			Because("%w", errors.Join(errs...)).Hint("run the command again when the other members accept it; a lost member needs no Role")
	}
	for _, r := range grant.Role.Rules {
		fmt.Fprintf(out, "  %s %s: %s\n", strings.Join(r.Verbs, ", "),
			strings.Join(r.Resources, ", "), cmp.Or(strings.Join(r.ResourceNames, ", "), "any"))
	}
	return nil
}
