//go:build integration && long

package integration

import (
	"os"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// paceVariable names the time between the blocks of the chain that TestPace runs on:
// 1m is that of some live networks, and takes a quarter of an hour.
const paceVariable = "PACE"

// bestProof is the fewest blocks after that of a stake that prove it: two until it is
// effective, and five with its signature.
const bestProof = 7

// TestPace scales a chain up that is slower than what limits in seconds would bear.
func TestPace(t *testing.T) {
	pace := 4 * time.Second
	if text := os.Getenv(paceVariable); text != "" {
		var err error
		pace, err = time.ParseDuration(text)
		require.NoError(t, err, paceVariable)
	}
	blocks := proveOne(t, pace)
	t.Logf("a block every %s: proven in %d blocks, at best %d", pace, blocks, bestProof)
	require.LessOrEqual(t, blocks, 2*bestProof)
}

var provenAt = regexp.MustCompile(`verified at height ([0-9]+)`)

// proveOne scales a new chain of that pace from 4 to 5 validators, without a setting
// that tells of the pace, and returns in how many blocks after the stake it was proven.
func proveOne(t *testing.T, pace time.Duration) int {
	t.Helper()
	w, n, g := onChain(t, localnet.Options{BlockTime: pace}, nil)
	w.limit = time.Minute + 40*pace
	awaitAllAlive(n)
	e := w.scaleUp(t, n)
	require.EqualValues(t, 1, g.sent.Load(), "one transaction")
	at := provenAt.FindStringSubmatch(e.log)
	require.NotNil(t, at, e.log)
	proven, err := strconv.Atoi(at[1])
	require.NoError(t, err)
	staked := w.network(t).Status.Roster[4].JoinedHeight - 2 // where that is effective
	return proven - int(staked)
}

// TestIdleChain scales a chain up and down that makes blocks only for transactions, and
// gets none but Rollcall's.
func TestIdleChain(t *testing.T) {
	kubetest.Start(t) // first: it needs both processors while it starts
	n := localnet.Start(t, localnet.Options{App: "kvstore", Genesis: 4, Accounts: 5})
	n.WaitHeight(0, 12)
	s := setup{chainID: n.ChainID, network: func(spec map[string]any) {
		c := spec["chain"].(map[string]any)
		c["adapter"], c["options"] = "cometbft", map[string]any{}
		spec["stake"] = map[string]any{"amount": "1power"}
		spec["safety"] = map[string]any{"minValidators": int64(3), "faultBudget": int64(0)}
	}}
	for i := range n.Size() {
		if i < 4 {
			n.StopNode(i, syscall.SIGTERM)
		}
		n.Configure(i, "config.toml", "consensus.create_empty_blocks = false")
		s.keys = append(s.keys, map[string][]byte{keyEntry: n.Keys(i).PrivValidatorKey})
	}
	for i := range 4 {
		n.StartNode(i)
	}
	n.WaitSynced(0)
	g := newGateway(t, n)
	s.rpc = g.URL + "/{ordinal}"
	w := newWorld(t, s)
	for o := range 4 {
		w.declareReady(t, o)
	}
	e := w.scaleUp(t, n)
	require.Contains(t, e.log, "the chain produces blocks only for transactions")
	down := w.start(t, "run", "down", map[string]string{"OPERATION": "scale-down", "VALIDATORS": "4"})
	e = down.wait(t)
	e.is(t, 0)
	require.EqualValues(t, 2, g.sent.Load())
	require.Equal(t, 4, w.replicas(t))
}
