package census

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds chain nodes that have diverged: they have computed a different app hash than the rest of the chain.

// ReasonDiverged is the health reason of a validator whose node has computed a different app hash than the chain.
const ReasonDiverged diag.Reason = v1alpha1.ReasonDiverged

// ExitedWithWrongAppHash reports whether a pod's node has last exited because of a wrong app hash.
func ExitedWithWrongAppHash(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	return exit != nil && nodelog.HasAppHashMismatch(exit.Message)
}

// CompareAppHashes sets Validator.Divergence for each node whose app hash differs from the chain's. A node that
// keeps up with the chain has the right hash, so only lagging nodes and the nodes of a halted chain are queried.
func (col *Collector) CompareAppHashes(ctx context.Context, census *Census) {
	nodes, power := map[int]chain.Node{}, map[int]int64{}
	var suspects []int
	for _, v := range census.AllNodes() {
		if v.Node == nil {
			continue
		}
		nodes[v.Ordinal] = *v.Node
		if !roster.IsAuxiliary(v.Ordinal) { // several nodes can sign for one validator, whose power must count only once
			power[v.Ordinal] = v.Power()
		}
		if v.Node.Height > 0 && (census.IsHalted() || census.Height-v.Node.Height > maxLagBlocks) {
			suspects = append(suspects, v.Ordinal)
		}
	}
	divergenceByOrdinal := col.findDivergences(ctx, col.referenceNodes(nodes, census.Witnesses), col.inspect(ctx, suspects), power)
	for _, node := range census.AllNodes() {
		v := census.Get(node.Ordinal)
		v.Divergence = divergenceByOrdinal[v.Ordinal]
		if v.NodeErr != nil && ExitedWithWrongAppHash(v.Pod) {
			v.Divergence = "the node has exited because its app hash differs from the chain's"
		}
	}
}

// inspect queries the height and the app hash of each node's application. It omits the nodes that do not respond.
func (col *Collector) inspect(ctx context.Context, ordinals []int) map[int]chain.NodeInspection {
	inspector, ok := col.Adapter.(chain.Inspector)
	if !ok {
		return nil
	}
	inspections, _ := queryByOrdinal(ordinals, func(ordinal int) (chain.NodeInspection, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		return inspector.Inspect(ctx, col.endpoint(ordinal))
	})
	maps.DeleteFunc(inspections, func(_ int, inspection chain.NodeInspection) bool { return inspection.Height == 0 })
	return inspections
}

// referenceNode is a node whose block headers show the chain's app hashes.
type referenceNode struct {
	chain.Node
	endpoint chain.Endpoint
}

// referenceNodes returns the nodes from which the correct app hash can be read. The network's own nodes come before
// the witnesses, because they have no rate limit.
func (col *Collector) referenceNodes(nodes map[int]chain.Node, witnesses []Witness) (all []referenceNode) {
	for _, ordinal := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, referenceNode{nodes[ordinal], col.endpoint(ordinal)})
	}
	for _, witness := range witnesses {
		if witness.Node != nil {
			all = append(all, referenceNode{*witness.Node, witness.Endpoint})
		}
	}
	return all
}

// findDivergences describes, by ordinal, the inspected nodes with a wrong app hash. The right hash is in the header of
// the next block, which is read from one of the references. On a halted chain, that block may not exist. The right hash
// is then the one that has the most voting power among the inspected nodes.
func (col *Collector) findDivergences(
	ctx context.Context, references []referenceNode, inspected map[int]chain.NodeInspection, power map[int]int64,
) map[int]string {
	inspector, _ := col.Adapter.(chain.Inspector) // inspected is empty unless the adapter is an Inspector
	descriptions, _ := queryByOrdinal(slices.Sorted(maps.Keys(inspected)), func(ordinal int) (string, error) {
		inspection := inspected[ordinal]
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		for _, candidate := range references {
			if candidate.Height <= inspection.Height || candidate.Earliest > inspection.Height+1 {
				continue
			}
			if chainHash, err := inspector.AppHashAfter(ctx, candidate.endpoint, inspection.Height); err == nil {
				return describeDivergence(inspection, chainHash, "the chain has"), nil
			}
		}
		return describeDivergence(inspection, competingAppHash(inspection, inspected, power), "other nodes have"), nil
	})
	return descriptions
}

// competingAppHash returns a different app hash for the same height that has at least as much voting power as the
// node's hash. It returns the node's hash if there is no such competitor. In a tie, all sides therefore count as
// diverged.
func competingAppHash(node chain.NodeInspection, inspected map[int]chain.NodeInspection, power map[int]int64) string {
	powerByHash := map[string]int64{}
	for ordinal, other := range inspected {
		if other.Height == node.Height {
			powerByHash[other.AppHash] += power[ordinal]
		}
	}
	for _, hash := range slices.Sorted(maps.Keys(powerByHash)) {
		if hash != node.AppHash && powerByHash[hash] >= powerByHash[node.AppHash] {
			return hash
		}
	}
	return node.AppHash
}

func describeDivergence(inspection chain.NodeInspection, expected, source string) string {
	if inspection.AppHash == expected {
		return ""
	}
	return fmt.Sprintf("the node has app hash %.12s after block %d, but %s %.12s", inspection.AppHash, inspection.Height, source, expected)
}
