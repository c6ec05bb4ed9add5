package census

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds leftover nodes. When a chain is reset, it starts a new history of blocks under the same chain ID. A
// leftover node is a node whose data was not deleted, and that still runs the previous history beside the nodes of the
// new chain.

// blockTimeFunc returns the time of the block that a node has at a height.
type blockTimeFunc func(ordinal int, height int64) (time.Time, error)

var errNoBlockTime = errors.New("the time of the block is unknown")

// noBlockTimes is a blockTimeFunc that makes no request and always fails. With it, only the leftover nodes at or
// above the new chain's height are detected.
func noBlockTimes(int, int64) (time.Time, error) { return time.Time{}, errNoBlockTime }

func (col *Collector) queryBlockTimes(ctx context.Context) blockTimeFunc {
	return func(ordinal int, height int64) (time.Time, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		commits, err := col.Adapter.Commits(ctx, col.endpoint(ordinal), height, height)
		if err != nil || len(commits) == 0 {
			return time.Time{}, cmp.Or(err, errNoBlockTime)
		}
		return commits[0].Time, nil
	}
}

// findLeftoverNodes compares each node with the newest node, the node whose last block has the latest time. It returns
// the nodes whose last block is not in the newest node's history.
//
// If that applies to most nodes, it returns none. Suppose that one node has lost its volume, and has started again from
// genesis. Its blocks are the newest, and all other nodes seem to be leftovers, although that one node is at fault.
func (col *Collector) findLeftoverNodes(nodes map[int]chain.Node, timeAt blockTimeFunc) roster.Ordinals {
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(nodes)), func(ordinal int) bool { return nodes[ordinal].Height == 0 })
	if len(ordinals) == 0 || !adapters.UsesCometBFT(col.Network.Spec.Chain.Adapter) {
		return nil
	}
	newest := slices.MaxFunc(ordinals, func(a, b int) int { return nodes[a].BlockTime.Compare(nodes[b].BlockTime) })
	histories, _ := queryByOrdinal(ordinals, func(ordinal int) (chain.HistoryComparison, error) {
		return chain.CompareHistory(nodes[ordinal], nodes[newest], func(height int64) (time.Time, error) { return timeAt(newest, height) }), nil
	})
	// NewerHistory means that the newest node is on a later history than the node that was compared with it.
	found := slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return histories[ordinal] != chain.NewerHistory })
	if 2*len(found) > len(ordinals) {
		return nil
	}
	return found
}

// predatesRecordedBlock reports whether a node is on an earlier history than the block that the ValidatorNetwork's
// status.block records. That is the case if the node's last block is at least as high as the recorded block, but older.
func (col *Collector) predatesRecordedBlock(node chain.Node) bool {
	block, recorded := recordedBlock(col.Network)
	return recorded && adapters.UsesCometBFT(col.Network.Spec.Chain.Adapter) &&
		node.Height >= block.Height && node.BlockTime.Before(block.Time)
}

// checkNoLeftoverNodeAhead returns an error if a leftover node has the highest block. Suppose that a leftover node
// is at height 5000, and the new chain at height 20. Without this check, the census would take 5000 as the chain's
// height, and all other nodes would seem to lag.
func (col *Collector) checkNoLeftoverNodeAhead(census *Census) error {
	nodes := map[int]chain.Node{}
	for _, v := range census.AllNodes() {
		if v.Node != nil {
			nodes[v.Ordinal] = *v.Node
		}
	}
	ahead := leftoversAbove(col.findLeftoverNodes(nodes, noBlockTimes), nodes, maxLagBlocks)
	if len(ahead) == 0 {
		return nil
	}
	return leftoverError(census.NodeStates, ahead[0], nodes[ahead[0]])
}

// leftoversAbove returns the leftover nodes that are more than margin blocks above all nodes of the current history.
func leftoversAbove(leftovers roster.Ordinals, nodes map[int]chain.Node, margin int64) roster.Ordinals {
	var height int64
	for ordinal, n := range nodes {
		if !leftovers.Has(ordinal) {
			height = max(height, n.Height)
		}
	}
	return slices.DeleteFunc(slices.Clone(leftovers), func(ordinal int) bool { return nodes[ordinal].Height <= height+margin })
}

func leftoverError(nodeStates *workload.NodeStates, ordinal int, node chain.Node) error {
	return fault.New(fault.Refused, "the node of %s runs a previous history of the chain", nodeStates.Layout.DisplayName(ordinal)).
		Because("it ends with block %d of %s, and the chain on the other nodes has replaced that block",
			node.Height, node.BlockTime.UTC().Format(time.RFC3339)).
		WithAdvice("%s", leftoverAdvice(nodeStates, ordinal))
}

// leftoverAdvice returns the advice for a leftover node. It does not suggest the resync command, because that command
// would keep the priv_validator_state.json of the previous history.
func leftoverAdvice(nodeStates *workload.NodeStates, ordinal int) remedy.Advice {
	return remedy.New("if the chain was reset on purpose, %s; if the other nodes have failed on the old blocks, reset the chain again: see docs/guides/reset-a-chain.md",
		DiscardDataAdvice(nodeStates, ordinal))
}

// DiscardDataAdvice returns the advice for emptying a node's volume. It suggests deleting the PersistentVolumeClaims
// only for a StatefulSet, which recreates them.
func DiscardDataAdvice(nodeStates *workload.NodeStates, ordinal int) remedy.Advice {
	node := nodeStates.ByOrdinal[ordinal]
	if node.Pod == nil || len(node.VolumeClaimNames) == 0 {
		return remedy.New("stop %s, and delete its chain data and its signing state", nodeStates.Layout.DisplayName(ordinal))
	}
	var objects []string
	for _, claimTemplate := range node.VolumeClaimNames {
		objects = append(objects, "pvc/"+claimTemplate+"-"+node.Pod.Name)
	}
	return remedy.New("delete the data of %s with %s", nodeStates.Layout.DisplayName(ordinal), remedy.DeleteClaims(node.Cluster, objects, node.Pod.Name))
}

// separateLeftoverNodes separates the nodes on the current history from the leftover nodes. leftoversAhead are the
// leftover nodes with blocks above the chain's height. Such nodes send commits of the previous history to their peers,
// which makes the validators halt. runningCount is the number of nodes that have a pod.
func (col *Collector) separateLeftoverNodes(
	ctx context.Context, nodes map[int]chain.Node, runningCount int,
) (current map[int]chain.Node, leftovers, leftoversAhead roster.Ordinals) {
	for o, node := range nodes {
		if col.predatesRecordedBlock(node) {
			leftovers = append(leftovers, o)
		}
	}
	leftovers = leftovers.Union(col.findLeftoverNodes(nodes, col.queryBlockTimes(ctx)))
	// If most nodes run the previous history, the user may have restored it on purpose, so no node counts as a leftover.
	if 2*len(leftovers) > runningCount {
		return nodes, nil, nil
	}
	current = maps.Clone(nodes)
	maps.DeleteFunc(current, func(o int, _ chain.Node) bool { return leftovers.Has(o) })
	return current, leftovers, leftoversAbove(leftovers, nodes, 0)
}

// attributeToLeftoverNodes makes the leftover nodes the cause of a halt. It replaces the earlier diagnosis, because
// the failures of the other nodes are only a consequence.
func (d *Diagnosis) attributeToLeftoverNodes(nodeStates *workload.NodeStates, leftovers roster.Ordinals) {
	d.Reason, d.affected, d.MightResolveItself = CausePreviousHistory, affectedNodes{names: nodeStates.Layout.Names(leftovers)}, false
	d.Message = fmt.Sprintf("the chain data is from a previous history of the chain on %s", listNames(d.affected.names))
	d.Advice, d.Command = leftoverAdvice(nodeStates, leftovers[0]), remedy.Command{}
}
