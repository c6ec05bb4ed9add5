package census

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ReasonDiverged is the reason of a validator whose node has computed another app hash than the chain.
const ReasonDiverged Reason = "Diverged"

// ExitedDiverged reports whether a pod's node has last exited because of a wrong app hash.
func ExitedDiverged(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	return exit != nil && nodelog.WrongAppHash(exit.Message)
}

// CompareAppHashes sets Validator.Divergence for each node whose app hash differs from the chain's. A node that
// keeps up with the chain has the right hash, so only lagging nodes and the nodes of a halted chain are queried.
func (t *Taker) CompareAppHashes(ctx context.Context, c *Census) {
	nodes, power := map[int]chain.Node{}, map[int]int64{}
	var suspects []int
	for _, v := range c.Nodes() {
		if v.Node == nil {
			continue
		}
		nodes[v.Ordinal] = *v.Node
		if !roster.IsFurther(v.Ordinal) { // power counts once
			power[v.Ordinal] = v.Power()
		}
		if v.Node.Height > 0 && (c.Halted() || c.Height-v.Node.Height > maxLag) {
			suspects = append(suspects, v.Ordinal)
		}
	}
	found := t.divergences(ctx, t.references(nodes, c.Witnesses), t.inspect(ctx, suspects), power)
	for _, node := range c.Nodes() {
		v := c.Get(node.Ordinal)
		v.Divergence = found[v.Ordinal]
		if v.NodeErr != nil && ExitedDiverged(v.Pod) {
			v.Divergence = "the node has exited because its app hash differs from the chain's"
		}
	}
}

// inspect returns the inspections of the nodes that respond.
func (t *Taker) inspect(ctx context.Context, ordinals []int) map[int]chain.Inspection {
	inspector, ok := t.Adapter.(chain.Inspector)
	if !ok {
		return nil
	}
	found, _ := queryByOrdinal(ordinals, func(o int) (chain.Inspection, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		return inspector.Inspect(ctx, t.endpoint(o))
	})
	maps.DeleteFunc(found, func(_ int, in chain.Inspection) bool { return in.Height == 0 })
	return found
}

// reference is a node whose block headers show the chain's app hashes.
type reference struct {
	chain.Node
	endpoint chain.Endpoint
}

// references returns the network's own nodes, which have no rate limit, and then the witnesses.
func (t *Taker) references(nodes map[int]chain.Node, witnesses []Witness) (all []reference) {
	for _, o := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, reference{nodes[o], t.endpoint(o)})
	}
	for _, w := range witnesses {
		if w.Node != nil {
			all = append(all, reference{*w.Node, w.Endpoint})
		}
	}
	return all
}

// divergences describes, by ordinal, the inspected nodes with a wrong app hash. The right hash is the one in the
// next block's header. If that block does not exist, it is the hash with the most voting power.
func (t *Taker) divergences(
	ctx context.Context, references []reference, inspected map[int]chain.Inspection, power map[int]int64,
) map[int]string {
	inspector, _ := t.Adapter.(chain.Inspector) // only an Inspector has inspected nodes
	found, _ := queryByOrdinal(slices.Sorted(maps.Keys(inspected)), func(o int) (string, error) {
		in := inspected[o]
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		for _, ahead := range references {
			if ahead.Height <= in.Height || ahead.Earliest > in.Height+1 {
				continue
			}
			if agreed, err := inspector.AppHashAfter(ctx, ahead.endpoint, in.Height); err == nil {
				return describeDivergence(in, agreed, "the chain has"), nil
			}
		}
		return describeDivergence(in, competingAppHash(in, inspected, power), "other nodes have"), nil
	})
	return found
}

// competingAppHash returns a different app hash for the same height that has at least as much voting power as the
// node's own. It returns the node's own hash if there is none. In a tie, all sides count as diverged.
func competingAppHash(own chain.Inspection, inspected map[int]chain.Inspection, power map[int]int64) string {
	support := map[string]int64{}
	for o, in := range inspected {
		if in.Height == own.Height {
			support[in.AppHash] += power[o]
		}
	}
	for _, hash := range slices.Sorted(maps.Keys(support)) {
		if hash != own.AppHash && support[hash] >= support[own.AppHash] {
			return hash
		}
	}
	return own.AppHash
}

func describeDivergence(in chain.Inspection, expected, source string) string {
	if in.AppHash == expected {
		return ""
	}
	return fmt.Sprintf("the node has app hash %.12s after block %d, but %s %.12s", in.AppHash, in.Height, source, expected)
}
