package candidate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// twoValidators returns a network whose limit admits no further validator.
func twoValidators() *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "net"}}
	n.Spec.Chain.Adapter, n.Spec.Workload.StatefulSet, n.Spec.Safety.MaxValidators = "cosmos", "v", 2
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "{pod}-keys", ConsensusEntry: "private", OperatorSecret: "operators", OperatorEntry: "{pod}.mnemonic"}
	for o := range 2 {
		network.EnsureRosterEntry(n, o).State = "Bonded"
	}
	return n
}

// planOn returns the plan for the candidates v-2 and v-3 on a fake API server, with the limit already raised.
func planOn(n *v1alpha1.ValidatorNetwork, objects ...runtime.Object) *Plan {
	s := &step.Session{}
	s.Network, s.Clients = n, &kube.Clients{Namespace: n.Namespace, Kube: fake.NewClientset(objects...)}
	p := &Plan{session: s, request: Request{Names: []string{"v-2", "v-3"}}, network: n.DeepCopy(), layout: roster.LayoutOf(n), Count: 4}
	p.network.Spec.Safety.MaxValidators = 4
	return p
}

func TestAnOperatorSecretWithoutTheCandidatesEntryIsRefused(t *testing.T) {
	t.Parallel()
	operators := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "operators", Namespace: "net"}, Data: map[string][]byte{"v-3.mnemonic": []byte("stored")}}
	p := planOn(twoValidators(), operators)

	_, err := p.planOperatorSecret(t.Context(), 2, "v-2.mnemonic", []byte("generated"))
	require.ErrorContains(t, err, "as entry v-2.mnemonic of that Secret")
	require.Equal(t, fault.Config, fault.CodeOf(err))

	key, err := p.planOperatorSecret(t.Context(), 3, "v-3.mnemonic", []byte("generated"))
	require.NoError(t, err)
	require.Equal(t, "stored", string(key))
	require.Empty(t, p.Changes)
}

func TestTheChangesOfARoleAndItsBindingAreKept(t *testing.T) {
	t.Parallel()
	rule := func(verb, resource string, names ...string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{resource}, Verbs: []string{verb}, ResourceNames: names}
	}
	allows := func(role *rbacv1.Role, r rbacv1.PolicyRule) bool {
		covers, _ := validation.Covers(role.Rules, []rbacv1.PolicyRule{r})
		return covers
	}
	for change, customized := range map[string]bool{
		"update Role rollcall-network-demo":                                      false,
		"add to the customized Role rollcall-network-demo: get secrets v-3-keys": true,
	} {
		n := twoValidators()
		stored := rbac.NetworkGrant(n, roster.LayoutOf(n))
		stored.Binding.Subjects = []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: "ci"}}
		if customized {
			onPods := func(r rbacv1.PolicyRule) bool { return r.Resources[0] == "pods" }
			stored.Role.Rules = append(slices.DeleteFunc(stored.Role.Rules, onPods), rule("get", "secrets", "tls"))
		}
		p := planOn(n, stored.Role, stored.Binding)
		require.NoError(t, p.planRole(t.Context()))
		for _, effect := range p.effects {
			require.NoError(t, effect(t.Context()))
		}

		api := p.session.Clients.Kube.RbacV1()
		binding, err := api.RoleBindings("net").Get(t.Context(), stored.Binding.Name, metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, stored.Binding.Subjects, binding.Subjects)
		role, err := api.Roles("net").Get(t.Context(), stored.Role.Name, metav1.GetOptions{})
		require.NoError(t, err)
		require.True(t, allows(role, rule("get", "secrets", "v-2-keys", "v-3-keys")))
		require.Equal(t, customized, allows(role, rule("get", "secrets", "tls")))
		require.Equal(t, !customized, allows(role, rule("delete", "pods", "v-3")))
		require.Equal(t, []string{change}, p.Changes)

		repeated := planOn(n, role, binding)
		require.NoError(t, repeated.planRole(t.Context()))
		require.Empty(t, repeated.Changes)
	}
}
