package census

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// fakeHistoryNode has the blocks of the history before a reset, or of the one after it.
type fakeHistoryNode struct {
	height   int64
	previous bool
	appHash  string
}

func (n fakeHistoryNode) timeOf(height int64) time.Time {
	day := 2
	if n.previous {
		day = 1
	}
	return time.Date(2026, 1, day, 0, 0, int(height), 0, time.UTC)
}

// fakeResetChain has the validators A to D. A node with height 0 is down.
type fakeResetChain struct {
	chain.Adapter
	nodes []fakeHistoryNode
}

func (f fakeResetChain) at(e chain.Endpoint) (fakeHistoryNode, string) {
	ordinal := e[len(e)-1] - '0'
	return f.nodes[ordinal], string(rune('A' + ordinal))
}

func (f fakeResetChain) Node(_ context.Context, e chain.Endpoint) (chain.Node, error) {
	n, address := f.at(e)
	if n.height == 0 {
		return chain.Node{}, fault.New(fault.Transient, "connection refused")
	}
	return chain.Node{Height: n.height, Earliest: 1, BlockTime: n.timeOf(n.height), Address: address, Peers: 1}, nil
}

func (fakeResetChain) Set(_ context.Context, _ chain.Endpoint, height int64) (chain.Set, error) {
	return chain.Set{Height: height, Members: []chain.SetMember{{Address: "A", Power: 1}, {Address: "B", Power: 1}, {Address: "C", Power: 1}, {Address: "D", Power: 1}}}, nil
}

func (f fakeResetChain) Commits(_ context.Context, e chain.Endpoint, from, to int64) (all []chain.Commit, _ error) {
	n, _ := f.at(e)
	for height := from; height <= to; height++ {
		all = append(all, chain.Commit{Height: height, Time: n.timeOf(height)})
	}
	return all, nil
}

func (f fakeResetChain) Inspect(_ context.Context, e chain.Endpoint) (chain.NodeInspection, error) {
	n, _ := f.at(e)
	return chain.NodeInspection{Height: n.height, AppHash: n.appHash}, nil
}

func (f fakeResetChain) AppHashAfter(_ context.Context, e chain.Endpoint, _ int64) (string, error) {
	n, _ := f.at(e)
	return n.appHash, nil
}

// resetNetwork records a block of one history, and has nodes with a claim each.
func resetNetwork(t *testing.T, recorded fakeHistoryNode, nodes ...fakeHistoryNode) (*Collector, *workload.NodeStates) {
	t.Helper()
	k, _ := downNetwork(len(nodes), corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}})
	k.Adapter, k.Network.Spec.Chain.Adapter = fakeResetChain{nodes: nodes}, "cosmos"
	k.Network.Status.Height = recorded.height
	k.Network.Status.Block = &v1alpha1.BlockStatus{Height: recorded.height, Time: recorded.timeOf(recorded.height).Format(time.RFC3339Nano)}
	for i := range k.Network.Status.Roster {
		k.Network.Status.Roster[i].Operator = fmt.Sprint("operator-", i)
	}
	u, err := k.Workload.List(t.Context())
	require.NoError(t, err)
	for o, unit := range u.ByOrdinal {
		unit.VolumeClaimNames = []string{"data"}
		u.ByOrdinal[o] = unit
	}
	return k, u
}

var (
	onNewChain    = fakeHistoryNode{height: 30, appHash: "NEW"}
	leftoverAbove = fakeHistoryNode{height: 748, previous: true, appHash: "OLD"}
	leftoverBelow = fakeHistoryNode{height: 12, previous: true, appHash: "OLD"}
)

func TestAHaltByALeftoverNodeNamesThatNode(t *testing.T) {
	t.Parallel()
	for name, others := range map[string]fakeHistoryNode{"the other nodes respond": onNewChain, "the other nodes have crashed": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, _ := resetNetwork(t, fakeHistoryNode{height: 13}, others, others, others, others, leftoverAbove)
			d, err := k.DiagnoseHalt(t.Context())
			require.NoError(t, err)
			require.NotContains(t, d.FullAdvice().String(), "--from v-4")
			require.Contains(t, d.Message, "previous history of the chain on v-4")
			require.Contains(t, d.FullAdvice().String(), "kubectl delete pvc/data-v-4 pod/v-4")
		})
	}
}

func TestALeftoverNodeBelowTheChainIsNoSource(t *testing.T) {
	t.Parallel()
	diverged := fakeHistoryNode{height: 30, appHash: "OTHER"}
	k, _ := resetNetwork(t, fakeHistoryNode{height: 13}, onNewChain, onNewChain, diverged, diverged, leftoverBelow)
	d, err := k.DiagnoseHalt(t.Context())
	require.NoError(t, err)
	require.Equal(t, CauseAppHash, d.Reason)
	require.Contains(t, d.FullAdvice().String(), "resync v-2 --from v-0")
}

func TestACensusDoesNotTakeALeftoverNodeForTheChain(t *testing.T) {
	t.Parallel()
	k, _ := resetNetwork(t, fakeHistoryNode{height: 13}, onNewChain, onNewChain, onNewChain, onNewChain, leftoverAbove)
	_, err := k.TakeCensus(t.Context(), Options{})
	require.NotErrorIs(t, err, ErrReset, "forget-chain would be refused")
	require.ErrorContains(t, err, "the node of validator v-4 runs a previous history")
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}

func TestNodesAreNotBlamedForOneNodeThatHasRestartedTheChainAlone(t *testing.T) {
	t.Parallel()
	k, _ := resetNetwork(t, leftoverAbove, onNewChain, leftoverAbove, leftoverAbove, leftoverAbove)
	d, err := k.DiagnoseHalt(t.Context())
	require.NoError(t, err)
	require.NotContains(t, d.FullAdvice().String(), "delete")
}

func TestANodeBelowTheRecordedHeightDoesNotProveAReset(t *testing.T) {
	t.Parallel()
	k, u := resetNetwork(t, leftoverAbove, onNewChain, onNewChain, onNewChain, onNewChain, leftoverBelow)
	_, err := k.ConfirmReset(t.Context(), u)
	require.ErrorContains(t, err, "the node of validator v-4 runs a previous history")
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}

func TestAResetCountsTheValidatorsOfTheChain(t *testing.T) {
	t.Parallel()
	starting := fakeHistoryNode{}
	for name, nodes := range map[string][]fakeHistoryNode{
		"a validator's node is starting": {onNewChain, onNewChain, onNewChain, starting},
		"a node is outside the set":      {onNewChain, starting, onNewChain, onNewChain, onNewChain},
	} {
		k, u := resetNetwork(t, leftoverAbove, nodes...)
		voting, err := k.CountValidatorsInSet(t.Context(), u)
		require.NoError(t, err, name)
		require.Equal(t, 4, voting, name)
	}
}
