package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// MemberAccount is the ServiceAccount with which runs in other member clusters access this cluster.
const MemberAccount = "rollcall-member"

// ForMember returns the Role and RoleBinding with which other member clusters replicate the ValidatorNetwork
// and the lock to a cluster, and read its workloads and runs. Reading keys and restarting pods also require
// the network's own Role; see ForNetwork.
func ForMember(namespace string) (Grant, error) {
	rules, err := SharedRules()
	// Argo's executor uses the pod's own account.
	rules = slices.DeleteFunc(rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Resources, "workflowtaskresults") })
	rules = append(rules, onAll(v1alpha1.GroupVersion.Group, v1alpha1.NetworkResource.Resource, "create")) // to create a missing copy
	return newGrant(MemberAccount, namespace, rules, []string{MemberAccount}), err
}

// SpreadRules returns the permissions that a run needs in another member cluster, in addition to Rules: for
// the nodes' RPC, the PodDisruptionBudgets that block unsafe drains, and the Job of a resync. They cannot come
// from Kustomize components, because a member cluster needs no Rollcall installation.
func SpreadRules() []rbacv1.PolicyRule {
	return []rbacv1.PolicyRule{
		onAll("", "pods/proxy", "get", "create"),
		onAll("policy", "poddisruptionbudgets", "get", "patch"),
		onAll("batch", "jobs", "create", "delete"),
	}
}

func onAll(group, resource string, verbs ...string) rbacv1.PolicyRule {
	return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: []string{resource}, Verbs: verbs}
}

// Clusters returns the member clusters that need a network's Role, or one empty name if the validators and the
// runs share a cluster. All clusters get the same Role, because a validator keeps its resource names when it
// moves.
func Clusters(n *v1alpha1.ValidatorNetwork) []string {
	if n.Spec.Clusters == nil || !roster.OrderOf(n).Spread() {
		return []string{""}
	}
	return n.Spec.Clusters.Names
}
