package rbac

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func network(set, secret string, names ...string) *v1alpha1.ValidatorNetwork {
	return &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "net", Namespace: "ns"}, Spec: v1alpha1.ValidatorNetworkSpec{
		Workload: v1alpha1.WorkloadSpec{StatefulSet: set, Names: names}, Keys: v1alpha1.KeysSpec{Secret: secret},
		Safety: v1alpha1.SafetySpec{MaxValidators: 2},
	}}
}

// namesFor returns the names of the objects on which the rules allow a verb.
func namesFor(rules []rbacv1.PolicyRule, verb, resource string) (names []string) {
	for _, r := range rules {
		if slices.Contains(r.Verbs, verb) && slices.Contains(r.Resources, resource) {
			names = append(names, r.ResourceNames...)
		}
	}
	return names
}

func TestTheRoleNamesEveryListedValidator(t *testing.T) {
	t.Parallel()
	n := network("{name}-node", "keys", "a", "b", "c", "d")
	g := NetworkGrant(n, roster.LayoutOf(n))
	require.Equal(t, []string{"a-node", "b-node", "c-node", "d-node"}, namesFor(g.Role.Rules, "patch", "statefulsets"))
	require.Equal(t, []string{"a-node-0", "b-node-0", "c-node-0", "d-node-0", "a-node-0-pull", "b-node-0-pull", "c-node-0-pull", "d-node-0-pull"}, namesFor(g.Role.Rules, "delete", "pods"))
	require.Equal(t, []string{"keys"}, namesFor(g.Role.Rules, "get", "secrets"))
	require.Equal(t, "rollcall-network-net", g.Binding.RoleRef.Name)
	require.Contains(t, g.Binding.Subjects, rbacv1.Subject{Kind: "ServiceAccount", Name: "rollcall-watch", Namespace: "ns"})
}

func TestTheRoleOfASharedStatefulSetCoversRetiredValidatorsAndAReplacement(t *testing.T) {
	t.Parallel()
	n := network("node", "{pod}-keys")
	n.Spec.Retired = []string{"node-1"}
	rules := NetworkGrant(n, roster.LayoutOf(n)).Role.Rules
	require.Equal(t, []string{"node"}, namesFor(rules, "patch", "statefulsets"))
	require.Equal(t, []string{"node-0", "node-1", "node-2", "node-3", "node-0-pull", "node-1-pull", "node-2-pull", "node-3-pull"}, namesFor(rules, "delete", "pods"))
}

func TestSecretsAndChangesAreRestrictedByName(t *testing.T) {
	t.Parallel()
	n := network("node", "")
	require.Empty(t, RulesForValidators(n, roster.LayoutOf(n), nil))
	for _, r := range NetworkGrant(n, roster.LayoutOf(n)).Role.Rules {
		readsReferences := slices.Equal(slices.Concat(r.Verbs, r.Resources), []string{"get", "configmaps", "persistentvolumeclaims", "serviceaccounts"})
		require.Equal(t, readsReferences || slices.Equal(r.Verbs, []string{"create"}), len(r.ResourceNames) == 0, r.Resources[0])
		require.NotContains(t, r.ResourceNames, "")
	}
}

func TestTheSharedRulesReachNoKeyAndChangeNoWorkload(t *testing.T) {
	t.Parallel()
	shared, err := SharedRules()
	require.NoError(t, err)
	require.NotEmpty(t, shared)
	for _, r := range shared {
		require.NotContains(t, r.Resources, "secrets")
		if slices.Contains(r.APIGroups, "apps") || slices.Contains(r.Resources, "pods") {
			require.Subset(t, []string{"get", "list", "watch"}, r.Verbs, r.Resources[0])
		}
	}
}
