package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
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
retire validators of a shared StatefulSet.`,
		Example: `  kubectl rollcall rbac --apply
  kubectl rollcall rbac > role.yaml   # for Git`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			order, err := workload.New(s.Clients, n).Order(cmd.Context())
			// A StatefulSet that does not exist yet is assumed to start at ordinal 0.
			if err != nil && (!fault.Is(err, fault.Config) || apierrors.IsForbidden(err)) {
				return err
			}
			grant, out := rbac.ForNetwork(n, order), cmd.OutOrStdout()
			grant.AllowReading(nodeSettings(cmd.Context(), s.Clients, n))
			if !apply {
				text, err := grant.YAML()
				if err == nil {
					_, err = out.Write(text)
				}
				return err
			}
			if err := grant.Apply(cmd.Context(), s.Clients, false); err != nil {
				return err
			}
			fmt.Fprintf(out, "applied Role and RoleBinding %s/%s\n", n.Namespace, grant.Role.Name)
			for _, r := range grant.Role.Rules {
				fmt.Fprintf(out, "  %s %s: %s\n", strings.Join(r.Verbs, ", "), strings.Join(r.Resources, ", "), strings.Join(r.ResourceNames, ", "))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&apply, "apply", false, "apply the objects instead of printing them")
	return cmd
}

// nodeSettings returns the ConfigMaps of the validators' pods. The permission to read them is
// optional, so workloads that are absent or unreadable have none.
func nodeSettings(ctx context.Context, c *kube.Clients, n *v1alpha1.ValidatorNetwork) []string {
	units, err := workload.New(c, n).List(ctx)
	if err != nil {
		return nil
	}
	nodes, _ := hazard.Nodes(ctx, c, n, units)
	return hazard.SettingsOf(nodes)
}
