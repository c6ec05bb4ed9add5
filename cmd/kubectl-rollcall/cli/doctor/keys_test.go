package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// examineFour returns an examination of four desired validators, on a fake API server without Secrets.
func examineFour(change func(*v1alpha1.ValidatorNetwork)) *examination {
	n := &v1alpha1.ValidatorNetwork{}
	n.Name, n.Namespace, n.Spec.Wanted, n.Spec.Safety.MaxValidators = "demo", "net", 4, 16
	n.Spec.Chain.Adapter, n.Spec.Stake.Amount = "cosmos", "100stake"
	n.Spec.Workload.StatefulSet, n.Spec.Keys.Secret = "validator", "{pod}-keys"
	change(n)
	s := &step.Session{}
	s.Clients = &kube.Clients{Namespace: n.Namespace, Kube: fake.NewSimpleClientset()}
	return &examination{session: s, network: n, layout: roster.LayoutOf(n)}
}

func TestTheFixForAMissingCandidate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*v1alpha1.ValidatorNetwork)
		fix    string
	}{
		"a new validator": {func(*v1alpha1.ValidatorNetwork) {}, "add-candidate validator-4 --from ACCOUNT"},
		"another adapter": {func(n *v1alpha1.ValidatorNetwork) { n.Spec.Chain.Adapter = "exec" }, "create secret generic validator-4-keys"},
		"a former member": {func(n *v1alpha1.ValidatorNetwork) { network.EnsureRosterEntry(n, 4).State = "Unstaking" }, "create secret generic validator-4-keys"},
		"no name is left": {func(n *v1alpha1.ValidatorNetwork) {
			n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"a", "b", "c", "d"}}
		}, "add-candidate NAME --from ACCOUNT"},
	} {
		x := examineFour(c.change)
		x.checkNextCandidate(t.Context())
		require.Contains(t, x.checks[0].Advice.String(), c.fix, name)
	}
}

func TestAValidKeyThatIsNotStakedFails(t *testing.T) {
	t.Parallel()
	staked, other := keys.Validator{Consensus: []byte("staked")}, keys.Validator{Consensus: []byte("other")}
	x := examineFour(func(n *v1alpha1.ValidatorNetwork) {
		*network.EnsureRosterEntry(n, 0) = v1alpha1.RosterEntry{Address: keys.Address(staked.Consensus), State: v1alpha1.BondBonded}
	})
	x.checkStakedKeys([]keys.Validator{staked})
	require.Empty(t, x.checks)
	x.checkStakedKeys([]keys.Validator{other})
	require.Equal(t, diag.Failed, x.checks[0].Severity)
	require.Contains(t, x.checks[0].Message, "validator-0: its Secret holds consensus key "+keys.Address(other.Consensus))
	require.Regexp(t, "restore the staked key in the Secret, or finish the change: kubectl rollcall .*rotate validator-0", x.checks[0].Advice.String())
}
