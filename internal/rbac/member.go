package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// MemberAccount is the ServiceAccount as which the runs of all member clusters act in one of them.
const MemberAccount = "rollcall-member"

// ForMember returns the grant with which other clusters keep the state and the lock in a member, and read
// its workloads and runs. Keys and restarts need the Role of a network that has validators in several clusters.
func ForMember(namespace string) (Grant, error) {
	rules, err := SharedRules()
	// Argo's executor uses the pod's own account.
	rules = slices.DeleteFunc(rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Resources, "workflowtaskresults") })
	rules = append(rules, onAll(v1alpha1.GroupVersion.Group, v1alpha1.NetworkResource.Resource, "create")) // a missing copy
	return newGrant(MemberAccount, namespace, rules, []string{MemberAccount}), err
}

// SpreadRules returns what a run needs in another member besides Rules: the nodes' RPC, the drain guard's
// budgets and a resync's Job. They cannot come from components, because a member needs no installation.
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

// Clusters returns the members that need a network's Role; one empty name if its validators run in the
// cluster of the runs. All get the same Role, because a validator keeps its names when it moves.
func Clusters(n *v1alpha1.ValidatorNetwork) []string {
	if n.Spec.Clusters == nil || !roster.OrderOf(n).Spread() {
		return []string{""}
	}
	return n.Spec.Clusters.Names
}
