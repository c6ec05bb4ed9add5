//go:build integration && daemons

package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// putKey replaces the consensus key in a validator's Secret, and returns its address.
func (w *world) putKey(t *testing.T, ordinal int, file []byte) string {
	t.Helper()
	data := w.changeSecret(t, ordinal, func(data map[string][]byte) { data[keyEntry] = file })
	k, err := keys.Load(data, "", ordinal, keys.Entries{Consensus: keyEntry, Public: publicEntry, Operator: "operator.mnemonic"})
	require.NoError(t, err)
	return keys.Address(k.Consensus)
}

// The demo chain on the first Cosmos SDK that changes consensus keys.
func TestRotate(t *testing.T) {
	d, err := daemons.Find("demo-chain")
	require.NoError(t, err)
	program, err := d.Binary(t.Context())
	require.NoError(t, err)
	o := localnet.Options{Daemon: &localnet.Daemon{Path: program, Prefix: d.Prefix, Denom: d.Denom, Modules: "../../test/daemons/demo-chain"}, MinGasPrices: "0.001" + d.Denom, SignedBlocksWindow: 2000, UnbondingTime: time.Hour}
	w, n, g := onChain(t, o, func(spec map[string]any) {
		spec["chain"].(map[string]any)["options"] = map[string]any{"bech32Prefix": d.Prefix, "denom": d.Denom}
	})
	n.WaitHeight(0, 12)
	for i := range 4 {
		runPod(t, w, n, i, w.pod(t, i).UID)
	}
	up, rotate := map[string]string{"VALIDATORS": "4"}, map[string]string{"OPERATION": "rotate", "NAMES": "validator-2"}
	w.must(t, "run", "first", up) // the roster has the keys from then on
	old, before := n.Node(2).ConsensusAddress, w.pod(t, 2).UID

	e := w.must(t, "run", "early", rotate)
	require.Contains(t, e.log, "validator-2 already uses the key in its Secret; put a new key in the Secret first")

	second := newKeys(t)[keyEntry]
	fresh := w.putKey(t, 2, second)
	e = w.run(t, "run", "forgotten", up)
	e.is(t, 5, "kubectl rollcall rotate validator-2")
	require.Zero(t, g.sent.Load())

	w.killAfter(t, "rotates", rotate, opening...)
	killed := w.start(t, "run", "rotates", rotate)
	killed.await(t, "sending a transaction")
	killed.kill(t)
	require.Equal(t, before, w.pod(t, 2).UID)
	w.killAfter(t, "rotates", rotate, "rotate", "roll")
	restarted := w.pod(t, 2).UID
	w.killAfter(t, "rotates", rotate, "save-state")
	e = w.must(t, "run", "rotates", rotate)
	require.Equal(t, restarted, w.pod(t, 2).UID, "one restart")
	require.EqualValues(t, 1, g.sent.Load(), "one transaction: %s", e.log)
	require.NotEqual(t, before, w.pod(t, 2).UID)
	record := w.network(t).Status
	require.Equal(t, fresh, record.Roster[2].Address)
	require.EqualValues(t, 4, record.Signing)
	powers := n.Power(t, n.Height(0))
	require.Contains(t, powers, fresh)
	require.NotContains(t, powers, old)
	w.requireFreeLock(t)

	// The chain allows one new key in an unbonding time.
	before = w.pod(t, 2).UID
	w.putKey(t, 2, newKeys(t)[keyEntry])
	e = w.run(t, "run", "too soon", rotate)
	e.is(t, 7, "restore the old key in the Secret; the validator's pod still uses that key")
	require.Equal(t, before, w.pod(t, 2).UID)
	w.putKey(t, 2, second)
	w.must(t, "run", "back", up)
	require.EqualValues(t, 1, g.sent.Load())
	requireNoDoubleSignature(t, n, fresh)

	t.Run("a remote signer's key", func(t *testing.T) { rotateRemote(t, w, n, g) })
	w.requireNoKeyShows(t, n)
}

// rotateRemote changes a key that CometBFT's own remote signer has.
func rotateRemote(t *testing.T, w *world, n *localnet.Network, g *gateway) {
	old := n.Keys(3).PrivValidatorKey
	w.leavePublicHalf(t, 3)
	p := w.start(t, "run", "to a signer", map[string]string{"OPERATION": "handover", "NAMES": "validator-3"})
	signer := n.StartSigner(t, 3, old, p.floor(t))
	e := p.wait(t)
	e.is(t, 0)

	second, sent := newKeys(t)[keyEntry], g.sent.Load()
	w.setEntry(t, 3, publicEntry, publicHalf(t, second))
	rotate := map[string]string{"OPERATION": "rotate", "NAMES": "validator-3"}
	killed := w.start(t, "run", "rotates a signer's", rotate)
	killed.await(t, "permanently stop its old signer, and start the signer with this key")
	killed.kill(t)
	p = w.start(t, "run", "rotates a signer's", rotate)
	p.await(t, "permanently stop its old signer, and start the signer with this key")
	signer.Stop()
	n.StartSigner(t, 3, second, localnet.FreshState)
	e = p.wait(t)
	e.is(t, 0)
	require.Equal(t, sent+1, g.sent.Load(), "one transaction")
	require.EqualValues(t, 4, w.network(t).Status.Signing)
	require.Equal(t, e.message.Outputs["key"], w.network(t).Status.Roster[3].Address)
	powers := n.Power(t, n.Height(0))
	require.NotContains(t, powers, n.Node(3).ConsensusAddress)
	require.Contains(t, powers, e.message.Outputs["key"])
	requireNoDoubleSignature(t, n, e.message.Outputs["key"])
}
