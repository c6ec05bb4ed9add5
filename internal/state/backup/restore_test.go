package backup

import (
	"crypto/rand"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAKeyThatMovedOrWasReplacedIsNotRestored(t *testing.T) {
	t.Parallel()
	data, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	public, err := keys.ParseConsensus(data[genesis.ConsensusEntry])
	require.NoError(t, err)
	address := keys.Address(public)
	type entry = v1alpha1.RosterEntry
	transition := func(kind v1alpha1.TransitionKind) entry {
		return entry{Transition: &v1alpha1.Transition{Kind: kind, FromKey: address}}
	}
	for name, scene := range map[string]struct {
		backup, live entry
		replaced     []string
		reason       string
		remote       bool
	}{
		"a key that signs here is restored": {},
		"also during a restart":             {live: transition(v1alpha1.TransitionRestart)},
		"another network has it":            {live: entry{State: "Elsewhere"}, reason: "the key was handed over to another network", remote: true},
		"a remote signer has it":            {live: entry{RemoteSigner: true}, reason: "a remote signer holds the key", remote: true},
		"the backup marks it as remote":     {backup: entry{RemoteSigner: true}, reason: "a remote signer holds the key", remote: true},
		"a handover is in progress":         {live: transition(v1alpha1.TransitionHandover), reason: "a handover is in progress", remote: true},
		"the backup caught a handover":      {backup: transition(v1alpha1.TransitionHandover), reason: "a handover is in progress", remote: true},
		"a rotation is in progress":         {live: transition(v1alpha1.TransitionRotate), reason: "the key was rotated or is being rotated"},
		"the chain has replaced it":         {replaced: []string{address}, reason: "the key was rotated or is being rotated"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scene.backup.Address, scene.live.Address = address, address
			n, live := &v1alpha1.ValidatorNetwork{}, &v1alpha1.ValidatorNetwork{}
			n.Spec.Chain.Adapter, n.Spec.Workload.StatefulSet = "cometbft", "validator"
			n.Spec.Keys = v1alpha1.KeysSpec{Secret: "{pod}-keys", ConsensusEntry: genesis.ConsensusEntry, PublicEntry: "pub_validator_key.json"}
			n.Status.Roster, live.Status.Roster = []entry{scene.backup}, []entry{scene.live}
			secret := maps.Clone(data)
			withheld := removeUnsafeKeys(secretData{"validator-0-keys": secret}, n, roster.Ordinals{0}, LiveState{Network: live, ReplacedAddresses: scene.replaced})
			if scene.reason == "" {
				require.Empty(t, withheld)
				require.Equal(t, data, secret)
				return
			}
			require.Contains(t, withheld["validator-0-keys"][0], "the private consensus key of validator-0: "+scene.reason)
			require.NotContains(t, secret, genesis.ConsensusEntry)
			require.Equal(t, data[genesis.NodeEntry], secret[genesis.NodeEntry])
			loaded, err := census.LoadKeys(n, secret, "", 0)
			require.Equal(t, scene.remote, err == nil && loaded.HasRemoteSigner && public.Equal(loaded.Consensus), "only a moved key leaves its public half")
		})
	}
}

func TestAnOldBackupErasesNothingThatHappenedSince(t *testing.T) {
	t.Parallel()
	d := document()
	d.Network.Spec["upgrades"] = []any{map[string]any{"name": "v2", "image": "old"}, map[string]any{"name": "v1", "image": "one"}}
	handover := &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, Side: "in"}
	live := &v1alpha1.ValidatorNetwork{}
	live.Spec.Chain.ChainID = "test-1"
	live.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", Image: "two"}, {Name: "v3", Image: "three"}}
	live.Status.Upgrades, live.Status.FailedRevisions = []v1alpha1.UpgradeStatus{{Name: "v2", Height: 9}}, []string{"bad"}
	live.Status.Roster = []v1alpha1.RosterEntry{
		{Ordinal: 0, Address: "AA", RemoteSigner: true, Transition: &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}},
		{Ordinal: 4, RemoteSigner: true, Transition: handover},
	}
	n, err := d.RestoredNetwork(live)
	require.NoError(t, err)
	require.Equal(t, []v1alpha1.UpgradeSpec{{Name: "v2", Image: "two"}, {Name: "v3", Image: "three"}, {Name: "v1", Image: "one"}}, n.Spec.Upgrades)
	require.Equal(t, live.Status.Upgrades, n.Status.Upgrades)
	require.Equal(t, live.Status.FailedRevisions, n.Status.FailedRevisions)
	require.Equal(t, []v1alpha1.RosterEntry{live.Status.Roster[0], {Ordinal: 4, Address: "EE", RemoteSigner: true, Transition: handover}}, n.Status.Roster)
}

func TestALostNetworkGetsItsSafetyRecordsBack(t *testing.T) {
	t.Parallel()
	d := document()
	maps.Copy(d.Network.Status, jsonObject{
		"members": []any{"validator-0", "validator-4"}, "failedRevisions": []any{"bad"}, "upgrades": []any{map[string]any{"name": "v2", "height": int64(9)}},
		"roster": []any{
			map[string]any{"ordinal": int64(0), "transition": map[string]any{"kind": "Rollback", "toRevision": "old"}},
			map[string]any{"ordinal": int64(4), "transition": map[string]any{"kind": "Handover"}},
		},
	})
	created := &v1alpha1.ValidatorNetwork{} // a restore creates the spec first, and merges the status into it
	created.Spec.Chain.ChainID = "test-1"
	n, err := d.RestoredNetwork(created)
	require.NoError(t, err)
	require.Equal(t, []string{"validator-0", "validator-4"}, n.Status.Members)
	require.Equal(t, []string{"bad"}, n.Status.FailedRevisions)
	require.Equal(t, []v1alpha1.UpgradeStatus{{Name: "v2", Height: 9}}, n.Status.Upgrades)
	require.Nil(t, n.Status.Roster[0].Transition, "an old rollback is not carried out")
	require.Equal(t, v1alpha1.TransitionHandover, n.Status.Roster[1].Transition.Kind)
}

func TestARestoreMatchesValidatorsByNameAndNamesThoseThatLeave(t *testing.T) {
	t.Parallel()
	d := document()
	d.Network.Spec["validators"] = int64(2)
	d.Network.Spec["workload"] = map[string]any{"statefulSet": "{name}-node", "names": []any{"alice", "bob", "carol"}}
	d.Network.Status["roster"] = []any{
		map[string]any{"ordinal": int64(0), "name": "alice", "address": "AA"}, map[string]any{"ordinal": int64(1), "name": "bob", "address": "BB"},
	}
	live := &v1alpha1.ValidatorNetwork{}
	live.Spec.Chain.ChainID, live.Spec.Validators = "test-1", 3
	live.Status.Members = []string{"bob", "alice", "carol"}
	live.Status.Roster = []v1alpha1.RosterEntry{
		{Ordinal: 0, Name: "bob", Address: "BB", State: "Bonded"}, {Ordinal: 1, Name: "alice", Address: "AA", State: "Bonded"}, {Ordinal: 2, Name: "carol", Address: "CC", State: "Bonded"},
	}
	n, err := d.RestoredNetwork(live)
	require.NoError(t, err)
	require.Equal(t, v1alpha1.RosterEntry{Ordinal: 0, Name: "alice", Address: "AA", State: "Bonded"}, n.Status.Roster[0])
	require.Equal(t, []string{"carol"}, ValidatorsToUnstake(n, roster.LayoutOf(n)))
}
