package network

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAForgottenChainLeavesOnlyTheLocationsOfKeys(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Safety, n.Spec.Retired = v1alpha1.SafetySpec{MinValidators: 1, MaxValidators: 9}, []string{"v-5"}
	n.Status = v1alpha1.ValidatorNetworkStatus{
		Token: 7, Height: 900, Wanted: 6, Members: []string{"v-0"}, Retired: []string{"v-5"}, FailedRevisions: []string{"a"},
		Manifests: []v1alpha1.ManifestNumbers{{By: fieldManager, Validators: 6}, {By: "helm", Validators: 4}},
		Roster: []v1alpha1.RosterEntry{
			{Ordinal: 0, Address: "A", State: "Bonded", InFlight: &v1alpha1.InFlightTx{}},
			{Ordinal: 1, Address: "B", State: "Elsewhere", JoinedHeight: 3},
			{Ordinal: 2, Address: "C", State: "Jailed", RemoteSigner: true, Transition: &v1alpha1.Transition{}},
			{Ordinal: 3, Address: "D", State: "Bonded", Cluster: "west", Prepared: &v1alpha1.PreparedTx{}},
		},
	}
	SetKeyReturned(n, "a key is back")
	ResetForNewChain(n, 0)
	require.Equal(t, "a key is back", KeyReturned(n))
	require.Empty(t, n.Spec.Retired)
	require.Empty(t, roster.Members(n))
	n.Status.Conditions = nil
	require.Equal(t, v1alpha1.ValidatorNetworkStatus{
		Token: 7, Wanted: 4, Manifests: []v1alpha1.ManifestNumbers{{By: "helm", Validators: 4}},
		Roster: []v1alpha1.RosterEntry{
			{Ordinal: 1, Address: "B", State: "Elsewhere"},
			{Ordinal: 2, Address: "C", State: bondUnknown, RemoteSigner: true},
			{Ordinal: 3, State: bondUnknown, Cluster: "west"},
		},
	}, n.Status)
}
