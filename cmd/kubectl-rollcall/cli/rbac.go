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
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// rbacCommand returns the command "rbac". It generates the Role and the RoleBinding (together called a grant) that give Rollcall's
// ServiceAccounts access to the objects of one network.
func (o *globalOptions) rbacCommand() *cobra.Command {
	var apply bool
	cmd := &cobra.Command{
		Use:   "rbac",
		Short: "Print or apply the Role that gives Rollcall access to a network",
		Long: `Prints a Role and a RoleBinding for Rollcall's ServiceAccounts. The Role names the
network's StatefulSets, pods, Secrets and ConfigMaps. No installation file overwrites it.
If a pod does not show where its node keeps the data, a second Role permits the inspection
of its volumes. Only a cluster administrator can apply that Role. For an administrator,
--apply also lets runs read Nodes, and it deletes obsolete copies of ConfigMaps.

Apply it again after you add names to the network or ConfigMaps to its pods, raise
spec.safety.maxValidators, or retire validators of a shared StatefulSet.
With validators in several clusters, every member needs the same objects, and --apply
covers all of them.`,
		Example: `  kubectl rollcall rbac --apply
  kubectl rollcall rbac > role.yaml   # for Git`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			session, validatorNetwork, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			layout, err := workload.NewAllowingUnreadable(session.Clients, validatorNetwork).Layout(cmd.Context())
			// A fault.Config error other than Forbidden means that the StatefulSet does not exist yet. Continue in that case, and assume
			// that its ordinals start at 0.
			if err != nil && (!fault.HasCode(err, fault.Config) || apierrors.IsForbidden(err)) {
				return err
			}
			grants := []rbac.Grant{rbac.NetworkGrant(validatorNetwork, layout)}
			// The first Role is also needed before the workloads exist, so an error only omits the second.
			states, err := workload.NewAllowingUnreadable(session.Clients, validatorNetwork).List(cmd.Context())
			session.Network = validatorNetwork
			if err == nil {
				grants[0].Role.Rules = append(grants[0].Role.Rules, rbac.ConfigMapRules(states.Pods())...)
			}
			if err == nil && session.RestartChecker(states).AnyNeedsInspection(cmd.Context()) {
				grants = append(grants, rbac.InspectionGrant(validatorNetwork, layout))
			}
			if !apply {
				return printGrants(cmd.OutOrStdout(), grants)
			}
			if err == nil { // before the Role loses the names of these copies
				pruneCopies(cmd, configmaps.NewKeeper(session.Clients, validatorNetwork, states))
			}
			for i, grant := range grants {
				err := applyGrant(cmd.Context(), cmd.OutOrStdout(), session.Clients, grant, rbac.ClustersNeedingRole(validatorNetwork))
				if i > 0 && apierrors.IsForbidden(err) {
					fmt.Fprintf(cmd.ErrOrStderr(), "warning: only a cluster administrator can apply Role %s, without which runs refuse to delete the pods\n",
						grant.Role.Name)
				} else if err != nil {
					return err
				}
			}
			for _, cluster := range rbac.ClustersNeedingRole(validatorNetwork) {
				applyNodeReader(cmd, session.Clients.ForCluster(cluster), cluster)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&apply, "apply", false, "apply the objects instead of printing them")
	return cmd
}

func pruneCopies(cmd *cobra.Command, keeper *configmaps.Keeper) {
	for _, cluster := range keeper.Clusters() {
		deleted, err := keeper.Prune(cmd.Context(), cluster)
		for _, duplicate := range deleted {
			fmt.Fprintf(cmd.OutOrStdout(), "deleted the copy %s%s: %s\n", duplicate.Name, kube.ClusterSuffix(cluster), duplicate.Reason)
		}
		if err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: obsolete copies of ConfigMaps may remain%s: %s\n", kube.ClusterSuffix(cluster), step.ErrorLine(err))
		}
	}
}

func applyNodeReader(cmd *cobra.Command, clients *kube.Clients, cluster string) {
	if !rbac.LacksNodeReader(cmd.Context(), clients) {
		return
	}
	if err := rbac.ApplyNodeReader(cmd.Context(), clients, false); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s%s; run this command as a cluster administrator\n", rbac.CannotReadNodes, kube.ClusterSuffix(cluster))
		return
	}
	fmt.Fprintf(cmd.OutOrStdout(), "applied ClusterRole and ClusterRoleBinding %s%s, to read Nodes and PersistentVolumes\n",
		rbac.NodeReaderName(clients.Namespace), kube.ClusterSuffix(cluster))
}

func printGrants(out io.Writer, grants []rbac.Grant) error {
	var documents []string
	for _, grant := range grants {
		text, err := grant.YAML()
		if err != nil {
			return err
		}
		documents = append(documents, string(text))
	}
	_, err := io.WriteString(out, strings.Join(documents, "---\n"))
	return err
}

// applyGrant applies a network's Role and RoleBinding in each of its clusters. It continues after a failure: if one cluster is lost, Rollcall
// needs the Role in the other clusters to replace the lost validators. The name "" stands for the only cluster of a network that does not span
// several clusters.
func applyGrant(ctx context.Context, out io.Writer, clients *kube.Clients, grant rbac.Grant, clusters []string) error {
	var errs []error
	const dryRun = false
	for _, cluster := range clusters {
		switch err := grant.Apply(ctx, clients.ForCluster(cluster), dryRun); {
		case err == nil:
			fmt.Fprintf(out, "applied Role and RoleBinding %s/%s%s\n", clients.Namespace, grant.Role.Name, kube.ClusterSuffix(cluster))
		case cluster == "":
			return err
		default:
			errs = append(errs, kube.WrapWithCluster(cluster, err))
		}
	}
	if len(errs) > 0 {
		return fault.New(fault.CodeOf(errs[0]), "the Role was applied in only %d of %d member clusters",
			len(clusters)-len(errs), len(clusters)).
			Because("%w", errors.Join(errs...)).WithAdvice("run the command again when the other members accept it; a lost member needs no Role")
	}
	for _, rule := range grant.Role.Rules {
		fmt.Fprintf(out, "  %s %s: %s\n", strings.Join(rule.Verbs, ", "),
			strings.Join(rule.Resources, ", "), cmp.Or(strings.Join(rule.ResourceNames, ", "), "any"))
	}
	return nil
}
