package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A network can span several Kubernetes clusters. An operation that runs in one of them then needs access to the
// others. This file defines the permissions for that access.

// CrossClusterAccount is the ServiceAccount with which operations in the network's other clusters access this cluster.
const CrossClusterAccount = "rollcall-member"

// CrossClusterGrant returns the Role and RoleBinding for CrossClusterAccount. They allow other clusters to replicate
// the ValidatorNetwork and its lock to this cluster, and to read this cluster's workloads and operations. Reading keys
// and restarting pods also require the network's own Role; see NetworkGrant.
func CrossClusterGrant(namespace string) (Grant, error) {
	rules, err := SharedRules()
	// Only Argo's executor needs workflowtaskresults, and it uses the ServiceAccount of its own pod.
	rules = slices.DeleteFunc(rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Resources, "workflowtaskresults") })
	rules = append(rules, ruleForAllObjects(v1alpha1.GroupVersion.Group, v1alpha1.NetworkResource.Resource, "create")) // for a missing copy of the network
	return newGrant(CrossClusterAccount, namespace, rules, []string{CrossClusterAccount}), err
}

// CrossClusterRules returns the additional permissions that an operation needs in another cluster: for the chain
// nodes' RPC, for the PodDisruptionBudgets that block unsafe drains, for the Job that replaces a node's chain
// data, and to find obsolete copies of ConfigMaps. In the operation's own cluster, optional parts of Rollcall's installation grant these permissions. Rollcall
// may not be installed in the other clusters, so the network's Role must grant them there.
func CrossClusterRules() []rbacv1.PolicyRule {
	return []rbacv1.PolicyRule{
		ruleForAllObjects("", "pods/proxy", "get", "create"),
		ruleForAllObjects("policy", "poddisruptionbudgets", "get", "list", "create", "patch", "delete"),
		ruleForAllObjects("batch", "jobs", "create", "delete"),
		ruleForAllObjects("", "configmaps", "list"),
	}
}

func ruleForAllObjects(group, resource string, verbs ...string) rbacv1.PolicyRule {
	return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: []string{resource}, Verbs: verbs}
}

// ClustersNeedingRole returns the clusters that need a network's Role. For a network in a single cluster, it returns a
// list with only "", which stands for the local cluster. All clusters get the same Role, because a validator keeps the
// names of its objects when it moves to another cluster.
func ClustersNeedingRole(vnet *v1alpha1.ValidatorNetwork) []string {
	if vnet.Spec.Clusters == nil || !roster.LayoutOf(vnet).IsMultiCluster() {
		return []string{""}
	}
	return vnet.Spec.Clusters.Names
}
