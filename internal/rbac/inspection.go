package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// InspectionGrant returns the grant with which a run inspects the volumes of a pod that does not show where its node keeps the data.
//
// It is separate from NetworkGrant because the built-in role admin lacks the permission, and so cannot grant it. It covers the
// pods of later validators too, which adds no privilege to the permission to patch their workloads.
func InspectionGrant(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout) Grant {
	const resource = "pods/ephemeralcontainers"
	rules, accounts := []rbacv1.PolicyRule{ruleForAllObjects("", resource, "patch")}, ServiceAccounts
	if ordinals := layout.PossibleValidators(vnet).Union(layout.AuxiliaryNodes()); !slices.ContainsFunc(ordinals, layout.HasPodTemplate) {
		var pods []string
		for _, ordinal := range slices.DeleteFunc(ordinals, layout.PodNameVaries) {
			pods = append(pods, layout.PodName(ordinal))
		}
		rules = ruleForNames("", resource, pods, "patch")
	}
	if layout.IsMultiCluster() {
		accounts = append(slices.Clone(accounts), CrossClusterAccount)
	}
	return newGrant("rollcall-inspect-"+vnet.Name, vnet.Namespace, rules, accounts)
}
