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

// This file finds leftover nodes: those that run on data from before a reset, beside the nodes of the new chain.

// blockTimes returns the time of a block on a node.
type blockTimes func(ordinal int, height int64) (time.Time, error)

var errNoBlockTime = errors.New("the time of the block is unknown")

// unqueried makes no request, and so finds no leftover node below the new chain's height.
func unqueried(int, int64) (time.Time, error) { return time.Time{}, errNoBlockTime }

func (t *Taker) queried(ctx context.Context) blockTimes {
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

// leftovers returns the nodes whose last block was replaced on the node with the most recent block. It returns none
// if they are the majority, because a node that has lost its volume may have restarted the chain alone.
func (t *Taker) leftovers(nodes map[int]chain.Node, timeAt blockTimes) roster.Ordinals {
	ordinals := slices.DeleteFunc(slices.Sorted(maps.Keys(nodes)), func(o int) bool { return nodes[o].Height == 0 })
	if len(ordinals) == 0 || !adapters.OnCometBFT(t.Network.Spec.Chain.Adapter) {
		return nil
	}
	newest := slices.MaxFunc(ordinals, func(a, b int) int { return nodes[a].BlockTime.Compare(nodes[b].BlockTime) })
	histories, _ := askEach(ordinals, func(o int) (chain.History, error) {
		return chain.CompareHistory(nodes[o], nodes[newest], func(height int64) (time.Time, error) { return timeAt(newest, height) }), nil
	})
	found := slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return histories[o] != chain.NewerHistory })
	if 2*len(found) > len(ordinals) {
		return nil
	}
	return found
}

// predatesRecord reports whether the block in the status has replaced a node's last block.
func (t *Taker) predatesRecord(node chain.Node) bool {
	block, recorded := landmarkOf(t.Network)
	return recorded && adapters.OnCometBFT(t.Network.Spec.Chain.Adapter) && node.Height >= block.Height && node.BlockTime.Before(block.Time)
}

// refuseLeftoverHead keeps a census from taking a leftover node for the chain, and all other nodes for lagging.
func (t *Taker) refuseLeftoverHead(c *Census) error {
	nodes := map[int]chain.Node{}
	for _, v := range c.Nodes() {
		if v.Node != nil {
			nodes[v.Ordinal] = *v.Node
		}
	}
	ahead := above(t.leftovers(nodes, unqueried), nodes, maxLag)
	if len(ahead) == 0 {
		return nil
	}
	return leftoverError(c.Units, ahead[0], nodes[ahead[0]])
}

// above returns the leftover nodes that are more than a margin of blocks above all nodes of the current history.
func above(leftovers roster.Ordinals, nodes map[int]chain.Node, margin int64) roster.Ordinals {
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
		Because("it ends with block %d of %s, and the chain on the other nodes has replaced that block", node.Height, node.BlockTime.UTC().Format(time.RFC3339)).
		Hint("%s", leftoverAdvice(u, ordinal))
}

// leftoverAdvice does not offer a resync, which would keep the signing state of the previous history.
func leftoverAdvice(u *workload.Units, ordinal int) remedy.Advice {
	return remedy.New("if the chain was reset on purpose, %s; if the other nodes have failed on the old blocks, reset the chain again: see docs/guides/reset-a-chain.md",
		DiscardDataAdvice(u, ordinal))
}

// DiscardDataAdvice is how a node with a pod gets an empty volume. Only a StatefulSet creates a deleted claim again.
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

// setLeftoversAside returns the responses of the nodes on the current history, and the other nodes. ahead are those
// of them that have blocks above the chain's height, whose commits halt the validators.
func (t *Taker) setLeftoversAside(ctx context.Context, nodes map[int]chain.Node, running int) (current map[int]chain.Node, leftovers, ahead roster.Ordinals) {
	for o, node := range nodes {
		if t.predatesRecord(node) {
			leftovers = append(leftovers, o)
		}
	}
	leftovers = leftovers.And(t.leftovers(nodes, t.queried(ctx)))
	if 2*len(leftovers) > running { // the user may have restored the previous history on purpose
		return nodes, nil, nil
	}
	current = maps.Clone(nodes)
	maps.DeleteFunc(current, func(o int, _ chain.Node) bool { return leftovers.Has(o) })
	return current, leftovers, above(leftovers, nodes, 0)
}

// blameLeftovers replaces a diagnosis of the other nodes, whose failures are only the consequence.
func (d *Diagnosis) blameLeftovers(u *workload.Units, leftovers roster.Ordinals) {
	d.Cause, d.blamed, d.MayPass = CausePreviousHistory, finding{names: u.Order.Names(leftovers)}, false
	d.Message = fmt.Sprintf("the chain data is from a previous history of the chain on %s", listNames(d.blamed.names))
	d.Remedy, d.Command = leftoverAdvice(u, leftovers[0]), remedy.Command{}
}
