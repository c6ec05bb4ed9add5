package census

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds leftover nodes: nodes that still run on data from before a chain reset, beside the nodes of the
// new chain.

// blockTimes returns the time of a block on a node.
type blockTimes func(ordinal int, height int64) (time.Time, error)

var errNoBlockTime = errors.New("the time of the block is unknown")

// noBlockTimes is a blockTimes that makes no request. Leftover nodes below the new chain's height are not detected
// with it.
func noBlockTimes(int, int64) (time.Time, error) { return time.Time{}, errNoBlockTime }

func (t *Taker) queryBlockTimes(ctx context.Context) blockTimes {
	return func(ordinal int, height int64) (time.Time, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		commits, err := t.Adapter.Commits(ctx, t.endpoint(ordinal), height, height)
		if err != nil || len(commits) == 0 {
			return time.Time{}, cmp.Or(err, errNoBlockTime)
		}
		return commits[0].Time, nil
	}
}

// leftovers returns the nodes whose last block is not in the history of the node with the most recent block. It
// returns none if they are the majority, because a single node that lost its volume may have restarted the chain.
func (t *Taker) leftovers(nodes map[int]chain.Node, timeAt blockTimes) roster.Ordinals {
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(nodes)), func(o int) bool { return nodes[o].Height == 0 })
	if len(ordinals) == 0 || !adapters.OnCometBFT(t.Network.Spec.Chain.Adapter) {
		return nil
	}
	newest := slices.MaxFunc(ordinals, func(a, b int) int { return nodes[a].BlockTime.Compare(nodes[b].BlockTime) })
	histories, _ := queryByOrdinal(ordinals, func(o int) (chain.History, error) {
		return chain.CompareHistory(nodes[o], nodes[newest], func(height int64) (time.Time, error) { return timeAt(newest, height) }), nil
	})
	found := slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return histories[o] != chain.NewerHistory })
	if 2*len(found) > len(ordinals) {
		return nil
	}
	return found
}

// predatesRecordedBlock reports whether a node is on an earlier history than status.block: its last block is at
// least as high, but older.
func (t *Taker) predatesRecordedBlock(node chain.Node) bool {
	block, recorded := recordedBlock(t.Network)
	return recorded && adapters.OnCometBFT(t.Network.Spec.Chain.Adapter) &&
		node.Height >= block.Height && node.BlockTime.Before(block.Time)
}

// refuseLeftoverHead returns an error if a leftover node has the highest block. Its height would otherwise be used
// as the chain's, and all other nodes would seem to lag.
func (t *Taker) refuseLeftoverHead(c *Census) error {
	nodes := map[int]chain.Node{}
	for _, v := range c.Nodes() {
		if v.Node != nil {
			nodes[v.Ordinal] = *v.Node
		}
	}
	ahead := leftoversAbove(t.leftovers(nodes, noBlockTimes), nodes, maxLag)
	if len(ahead) == 0 {
		return nil
	}
	return leftoverError(c.Units, ahead[0], nodes[ahead[0]])
}

// leftoversAbove returns the leftover nodes that are more than a margin of blocks above all nodes of the current history.
func leftoversAbove(leftovers roster.Ordinals, nodes map[int]chain.Node, margin int64) roster.Ordinals {
	var height int64
	for o, n := range nodes {
		if !leftovers.Has(o) {
			height = max(height, n.Height)
		}
	}
	return slices.DeleteFunc(slices.Clone(leftovers), func(o int) bool { return nodes[o].Height <= height+margin })
}

func leftoverError(u *workload.Units, ordinal int, node chain.Node) error {
	return fault.New(fault.Refused, "the node of %s runs a previous history of the chain", u.Order.Title(ordinal)).
		Because("it ends with block %d of %s, and the chain on the other nodes has replaced that block",
			node.Height, node.BlockTime.UTC().Format(time.RFC3339)).
		Hint("%s", leftoverAdvice(u, ordinal))
}

// leftoverAdvice does not offer a resync, which would keep the signing state of the previous history.
func leftoverAdvice(u *workload.Units, ordinal int) remedy.Advice {
	return remedy.New("if the chain was reset on purpose, %s; if the other nodes have failed on the old blocks, reset the chain again: see docs/guides/reset-a-chain.md",
		DiscardDataAdvice(u, ordinal))
}

// DiscardDataAdvice returns the advice for emptying a node's volume. It suggests deleting the claims only for a
// StatefulSet, which recreates them.
func DiscardDataAdvice(u *workload.Units, ordinal int) remedy.Advice {
	unit := u.Each[ordinal]
	if unit.Pod == nil || len(unit.Claims) == 0 {
		return remedy.New("stop %s, and delete its chain data and its signing state", u.Order.Title(ordinal))
	}
	var objects []string
	for _, template := range unit.Claims {
		objects = append(objects, "pvc/"+template+"-"+unit.Pod.Name)
	}
	command := remedy.Kubectl("delete %s pod/%s", strings.Join(objects, " "), unit.Pod.Name).InCluster(unit.Cluster)
	return remedy.New("delete the data of %s with %s", u.Order.Title(ordinal), command)
}

// setLeftoversAside separates the nodes on the current history from the leftover nodes. ahead are the leftover
// nodes with blocks above the chain's height, whose commits halt the validators.
func (t *Taker) setLeftoversAside(
	ctx context.Context, nodes map[int]chain.Node, running int,
) (current map[int]chain.Node, leftovers, ahead roster.Ordinals) {
	for o, node := range nodes {
		if t.predatesRecordedBlock(node) {
			leftovers = append(leftovers, o)
		}
	}
	leftovers = leftovers.And(t.leftovers(nodes, t.queryBlockTimes(ctx)))
	if 2*len(leftovers) > running { // the user may have restored the previous history on purpose
		return nodes, nil, nil
	}
	current = maps.Clone(nodes)
	maps.DeleteFunc(current, func(o int, _ chain.Node) bool { return leftovers.Has(o) })
	return current, leftovers, leftoversAbove(leftovers, nodes, 0)
}

// blameLeftovers replaces a diagnosis of the other nodes, whose failures are only the consequence.
func (d *Diagnosis) blameLeftovers(u *workload.Units, leftovers roster.Ordinals) {
	d.Cause, d.blamed, d.MayPass = CausePreviousHistory, affectedNodes{names: u.Order.Names(leftovers)}, false
	d.Message = fmt.Sprintf("the chain data is from a previous history of the chain on %s", listNames(d.blamed.names))
	d.Remedy, d.Command = leftoverAdvice(u, leftovers[0]), remedy.Command{}
}
