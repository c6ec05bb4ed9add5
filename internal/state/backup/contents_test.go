package backup

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// generatedNetwork has the member validator-0, the candidate validator-1 and the retired validator-2.
func generatedNetwork(t *testing.T) (*v1alpha1.ValidatorNetwork, secretData, *Genesis) {
	t.Helper()
	n, data := &v1alpha1.ValidatorNetwork{}, secretData{}
	n.Spec.Chain.Adapter, n.Spec.Workload.StatefulSet, n.Spec.Validators, n.Spec.Retired = "cosmos", "validator", 1, []string{"validator-2"}
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "{pod}-keys", ConsensusEntry: genesis.ConsensusEntry, PublicEntry: "pub.json", OperatorEntry: genesis.OperatorEntry}
	for ordinal := range 3 {
		made, err := genesis.NewKeys(rand.Reader)
		require.NoError(t, err)
		data[fmt.Sprintf("validator-%d-keys", ordinal)] = made
	}
	staked, err := keys.ParseConsensus(data["validator-0-keys"][genesis.ConsensusEntry])
	require.NoError(t, err)
	n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 0, State: "Bonded", Address: keys.Address(staked)}}
	return n, data, &Genesis{Data: map[string]string{"network.json": `{"nodes": [
		{"name": "validator-0", "account": "a"}, {"name": "validator-1", "account": "b"}, {"name": "validator-2", "account": "c"}]}`}}
}

func TestWhichKeysABackupMustHave(t *testing.T) {
	t.Parallel()
	type network = v1alpha1.ValidatorNetwork
	for name, scene := range map[string]struct {
		change             func(*network, secretData, *Genesis)
		held               int
		failure, elsewhere string
	}{
		"all keys":          {change: func(*network, secretData, *Genesis) {}, held: 6},
		"no retired Secret": {change: func(_ *network, d secretData, _ *Genesis) { delete(d, "validator-2-keys") }, held: 4},
		"no candidate of an adopted network": {
			change: func(_ *network, d secretData, g *Genesis) { g.Data = nil; delete(d, "validator-1-keys") }, held: 4,
		},
		"no operator key of an adopted network": {
			change: func(_ *network, d secretData, g *Genesis) {
				g.Data = nil
				delete(d["validator-0-keys"], genesis.OperatorEntry)
			}, held: 5,
		},
		"a member before the first run": {
			change: func(n *network, d secretData, g *Genesis) {
				n.Status.Roster, g.Data = nil, nil
				delete(d, "validator-0-keys")
			}, held: 4,
			failure: "no consensus key of validator-0 (the Secret is missing, or its cluster cannot be read)",
		},
		"a funded candidate's operator key": {
			change: func(_ *network, d secretData, _ *Genesis) { delete(d["validator-1-keys"], genesis.OperatorEntry) }, held: 5,
			failure: "no operator key of validator-1 (its Secret is missing or has no valid key)",
		},
		"a damaged key": {
			change: func(_ *network, d secretData, _ *Genesis) {
				d["validator-1-keys"][genesis.ConsensusEntry] = []byte("{}")
			}, held: 5,
			failure: "no consensus key of validator-1 (the Secret has no valid private key)",
		},
		"another key": {
			change: func(_ *network, d secretData, _ *Genesis) { d["validator-0-keys"] = d["validator-2-keys"] }, held: 6,
			failure: "no consensus key of validator-0 (the Secret has another key than the one that is staked)",
		},
		"a remote signer": {
			change: func(n *network, d secretData, _ *Genesis) {
				n.Status.Roster[0].RemoteSigner = true
				delete(d["validator-0-keys"], genesis.ConsensusEntry)
			},
			held: 5, elsewhere: "no consensus key of validator-0 (back up the key at the remote signer)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, data, generated := generatedNetwork(t)
			scene.change(n, data, generated)
			var gaps Gaps
			layout := roster.LayoutOf(n)
			require.Len(t, inspectKeys(n, layout.PossibleValidators(n), expectedKeys(n, layout, generated), data, &gaps), scene.held)
			require.Equal(t, "["+scene.failure+"] ["+scene.elsewhere+"]", fmt.Sprint(gaps.Failures, gaps.Elsewhere))
		})
	}
}

func TestACandidatesKeyThatHasMovedSinceIsNotRestored(t *testing.T) {
	t.Parallel()
	n, data, _ := generatedNetwork(t)
	d := &Document{Keys: &Keys{Held: inspectKeys(n, roster.Ordinals{0, 1}, expectation{}, data, &Gaps{})}}
	live := n.DeepCopy()
	live.Status.Roster = append(live.Status.Roster, v1alpha1.RosterEntry{Ordinal: 1, Address: d.Keys.Held[2].Fingerprint, RemoteSigner: true})
	removeUnsafeKeys(data, n, d.validatorsWithKeys(n), LiveState{Network: live})
	require.NotContains(t, data["validator-1-keys"], genesis.ConsensusEntry)
	require.Contains(t, data["validator-0-keys"], genesis.ConsensusEntry)
}
