package doctor

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/members"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkClusters applies to a network that spans several Kubernetes clusters, called member clusters. For each of them, it checks the user's
// kubeconfig context, the CRDs, and the stored credentials with which Rollcall's pods reach that cluster.
func (e *examination) checkClusters(ctx context.Context) {
	if e.network == nil || e.network.Spec.Clusters == nil {
		return
	}
	clusters := e.contexts.Inspect(ctx, e.network.Spec.Clusters.Names)
	var addresses []string
	for _, cluster := range clusters {
		check := diag.MemberCluster.Of(cluster.Name)
		// If all validators run in one cluster, the user needs no contexts for the other clusters, so an error is not a failure.
		if apierrors.IsForbidden(cluster.Err) || cluster.Err != nil && !roster.LayoutOf(e.network).IsMultiCluster() {
			e.report(check, diag.Unknown, "%s", step.ErrorAdvice(cluster.Err))
			continue
		}
		err := cluster.Err
		if err == nil {
			err = cluster.CheckCredentials(ctx, clusters)
		}
		if err != nil {
			e.reportError(check, err, e.pluginCommand(remedy.AddCluster(cluster.Name)))
			continue
		}
		e.checkMemberPermissions(ctx, check, cluster, clusters)
		addresses = append(addresses, cluster.Name+" at "+cluster.Address(clusters))
	}
	if len(addresses) == len(clusters) {
		e.checkMemberAddresses(strings.Join(addresses, ", "))
	}
}

// checkMemberAddresses reports on the stored API server addresses, which Rollcall's pods use. The plugin cannot test them, because they may be
// private to the clusters. It is called only if every member cluster responds to the user.
func (e *examination) checkMemberAddresses(addresses string) {
	const check = diag.MemberAddresses
	ready := meta.FindStatusCondition(e.network.Status.Conditions, v1alpha1.ConditionReady)
	if ready != nil && ready.Reason == v1alpha1.ReasonClusterUnknown {
		e.reportWithFix(check, diag.Unknown,
			remedy.New("if that continues, check the firewalls, or add --server URL to: %s", e.pluginCommand(remedy.AddCluster("NAME"))),
			"every member responds to you, but a pod reported: %s; pods use %s", ready.Message, addresses)
		return
	}
	e.report(check, diag.Unknown, "not tested from a pod: %s", addresses)
}

// checkMemberPermissions checks that the stored credentials have all required permissions in a member cluster.
func (e *examination) checkMemberPermissions(ctx context.Context, check diag.Check, cluster *members.Member, clusters []*members.Member) {
	const okMessage = "responds, has the CRDs, and accepts the stored credentials"
	if !e.layout.IsMultiCluster() {
		e.report(check, diag.OK, okMessage)
		return
	}
	grant, err := rbac.CrossClusterGrant(e.network.Namespace)
	if err != nil {
		e.report(check, diag.Unknown, "%v", err)
		return
	}
	fromMemberRole := expandRules(grant.Role.Rules)
	needed := slices.Concat(fromMemberRole, expandRules(rbac.RulesForValidators(e.network, e.layout, e.affectedOrdinals())), expandRules(rbac.CrossClusterRules()))
	denied, err := e.deniedPermissionsWithConfig(ctx, cluster.AsRuns(clusters), "", needed)
	switch {
	case err != nil:
		e.report(check, diag.Unknown, "cannot review the permissions of the stored credentials: %v", err)
	case len(denied) == 0:
		e.report(check, diag.OK, okMessage+", which have all %d permissions", len(needed))
	default:
		fix := e.pluginCommand(remedy.ApplyRBAC())
		// "clusters add" applies the Role of the member's ServiceAccount, and "rbac --apply" grants the remaining permissions.
		if slices.Contains(fromMemberRole, denied[0]) {
			fix = remedy.New("%s && %s", e.pluginCommand(remedy.AddCluster(cluster.Name)), fix)
		}
		e.reportWithFix(check, diag.Failed, fix, "the stored credentials lack permission to %s", describePermissions(denied))
	}
}

// clientsOf returns the clients for the cluster of a chain node, which is identified by its ordinal.
func (e *examination) clientsOf(ordinal int) *kube.Clients {
	return e.session.Clients.ForCluster(e.layout.Cluster(ordinal))
}

// isClusterUnreadable reports whether the cluster of a chain node could not be read.
func (e *examination) isClusterUnreadable(ordinal int) bool {
	return e.workloads != nil && e.workloads.ByOrdinal[ordinal].ClusterErr != nil
}

// readableValidators returns the ordinals of the desired validators whose clusters could be read. For each remaining validator, it reports the
// named check as Unknown.
func (e *examination) readableValidators(check diag.Check) []int {
	desired := roster.Ordinals(e.desiredOrdinals())
	readable := slices.DeleteFunc(slices.Clone(desired), e.isClusterUnreadable)
	for _, ordinal := range desired.Without(readable) {
		e.report(check, diag.Unknown, "not checked for %s: %s", e.layout.Name(ordinal), e.workloads.ByOrdinal[ordinal].NoPodReason)
	}
	return readable
}

// kubectlCommandFor returns a kubectl command for the cluster of a chain node.
func (e *examination) kubectlCommandFor(ordinal int, format string, args ...any) remedy.Advice {
	return e.kubectlCommand(format, args...).InCluster(e.layout.Cluster(ordinal))
}
