//go:build integration

package integration

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// A validator moves from one network to another one: of the same chain, with a cluster, a
// record and a lock of its own.
func TestAKeyMovesToAnotherNetwork(t *testing.T) {
	t.Parallel()
	west, n, g := onChain(t, localnet.Options{SignedBlocksWindow: 2000}, nil)
	n.WaitHeight(0, 12)
	for i := range 4 {
		runPod(t, west, n, i, west.pod(t, i).UID)
	}
	n.WaitSigned(census.CommitWindow, 0, 1, 2, 3)
	west.must(t, "run", "enrolled", map[string]string{"VALIDATORS": "4"})

	// Its only node is the chain's fifth one.
	moving, own := n.Keys(2), n.Keys(4).PrivValidatorKey
	east := newWorld(t, setup{
		chainID: n.ChainID, rpc: g.URL + "/{ordinal}4", replicas: 1,
		keys: []map[string][]byte{{keyEntry: own, "operator.mnemonic": []byte(moving.Mnemonic)}},
		network: func(spec map[string]any) {
			spec["validators"], spec["safety"] = int64(1), map[string]any{"minValidators": int64(1), "faultBudget": int64(0)}
		},
	})
	runPodAs(t, east, n, 0, 4, "")
	address := n.Node(2).ConsensusAddress
	in, out := map[string]string{"OPERATION": "handover", "NAMES": "validator-0", "SIDE": "in"}, map[string]string{"OPERATION": "handover", "NAMES": "validator-2", "SIDE": "out"}
	state := func(w *world, i int) v1alpha1.BondState { return w.network(t).Status.Roster[i].State }

	t.Run("the new node runs without the key, killed in between", func(t *testing.T) {
		first := east.start(t, "run", "runs", in)
		first.await(t, "handover of the key of validator-0")
		first.kill(t)
		e := east.must(t, "run", "runs", in)
		require.Contains(t, e.log, "validator-0 runs with a temporary key and is synced")
		require.EqualValues(t, "Elsewhere", state(east, 0))

		east.setEntry(t, 0, keyEntry, moving.PrivValidatorKey)
		e = east.run(t, "run", "both", in)
		e.is(t, 5, "which is staked: its pod would sign in addition to the source network")
		early := map[string]string{"OPERATION": "handover", "NAMES": "validator-0", "SIDE": "in", "FLOOR": "1"}
		e = east.run(t, "run", "early", early)
		e.is(t, 5, "may have signed since block 1: starting it here could double-sign")
		east.setEntry(t, 0, keyEntry, own)
	})

	t.Run("another run is at work", func(t *testing.T) {
		west.must(t, "acquire-lock", "somebody", map[string]string{"VALIDATORS": "4"})
		for _, operation := range []string{"handover", "rotate"} {
			e := west.run(t, "run", operation, map[string]string{"OPERATION": operation, "NAMES": "validator-2", "LOCK_WAIT": "0s"})
			e.is(t, 3)
		}
		west.must(t, "release-lock", "somebody", map[string]string{"VALIDATORS": "4"})
	})

	var floor string
	t.Run("the old network lets go, killed in between", func(t *testing.T) {
		west.run(t, "run", "unconfirmed", out).is(t, 5, "cannot be fenced")
		out["WITHOUT_FENCE"] = "true"
		e := west.run(t, "run", "still there", out)
		e.is(t, 2)
		west.leavePublicHalf(t, 2)
		n.WaitSigned(census.CommitWindow, 0, 1, 2, 3)
		first := west.start(t, "run", "lets go", out)
		first.await(t, "restarting validator-2")
		first.kill(t)
		n.WaitSigned(census.CommitWindow, 0, 1, 3)
		delete(out, "WITHOUT_FENCE") // a release that has begun needs no second confirmation
		second := west.start(t, "run", "lets go", out)
		second.await(t, "released its key at height")
		second.kill(t)
		e = west.must(t, "run", "lets go", out)
		floor = e.message.Outputs["floor"]
		require.Contains(t, e.log, "--in --floor "+floor)
		require.EqualValues(t, "Elsewhere", state(west, 2))
	})

	t.Run("the new one takes it, killed in between", func(t *testing.T) {
		in["FLOOR"] = floor
		e := east.run(t, "run", "without it", in)
		e.is(t, 2, "which is not the staked key; put the key that the source network has released in the Secret")
		in["FLOOR"] = "2000000000"
		e = east.run(t, "run", "typo", in)
		e.is(t, 2)
		in["FLOOR"] = floor

		east.setEntry(t, 0, keyEntry, moving.PrivValidatorKey)
		east.setEntry(t, 0, "priv_validator_state.json", fmt.Appendf(nil, `{"height":%q,"round":0,"step":3}`, floor))
		first := east.start(t, "run", "takes it", in)
		first.await(t, "restarting validator-0, which gets the key")
		first.kill(t)
		e = east.must(t, "run", "takes it", in)
		require.Contains(t, e.log, "validator-0 now signs in this network")
		record := east.network(t).Status
		require.EqualValues(t, 1, record.Signing)
		require.Equal(t, address, record.Roster[0].Address)
		require.EqualValues(t, "Bonded", record.Roster[0].State)
		east.requireFreeLock(t)
		require.GreaterOrEqual(t, requireNoDoubleSignature(t, n, address), 20)
	})

	t.Run("no run of the old network touches it any more", func(t *testing.T) {
		e := west.must(t, "run", "again", out)
		require.Contains(t, e.log, "nothing to do: another network signs with the key of validator-2")
		e = west.run(t, "run", "signer", map[string]string{"OPERATION": "handover", "NAMES": "validator-2"})
		e.is(t, 5, "another network has the key of validator-2")

		west.setEntry(t, 2, keyEntry, moving.PrivValidatorKey)
		e = west.run(t, "run", "back", map[string]string{"VALIDATORS": "4"})
		e.is(t, 5, "again, which was handed over to another network: the next pod of validator-2 would double-sign")
		west.setEntry(t, 2, keyEntry, nil)

		west.must(t, "run", "up", map[string]string{"VALIDATORS": "4"})
		e = west.reconciler(t)(nil)
		e.is(t, 0, "no drift: 4 validators are in the desired state")
		west.must(t, "run", "removed", map[string]string{"OPERATION": "remove", "NAMES": "validator-2"})
		require.EqualValues(t, "Elsewhere", state(west, 2))
		require.Zero(t, g.sent.Load(), "nobody was staked, unstaked or unjailed")
		require.Contains(t, n.Power(t, n.Height(0)), address)
		height, err := strconv.ParseInt(floor, 10, 64)
		require.NoError(t, err)
		require.Greater(t, n.Height(0), height)
		requireNoDoubleSignature(t, n, address)
	})
	west.requireNoKeyShows(t, n)
	east.requireNoKeyShows(t, n)
}
