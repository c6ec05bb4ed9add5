package plan

import (
	"math"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// BlockedByStalledPod returns the validators in the consensus set whose lost pods Kubernetes does not recreate because
// of Rollcall. An OrderedReady StatefulSet creates a pod only when all pods with lower ordinals are ready. Rollcall
// leaves a pod unready in two cases:
//   - The pod's restart or key change has stalled: it cannot continue without a user.
//   - The pod's consensus key has moved to another ValidatorNetwork.
func BlockedByStalledPod(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) roster.Ordinals {
	blocked := states.BlockedByOrderedReady()
	if len(blocked) == 0 {
		return nil
	}
	lowestUnready, inConsensusSet := math.MaxInt, map[int]bool{}
	for _, entry := range vnet.Status.Roster {
		o := int(entry.Ordinal)
		inConsensusSet[o] = WasInConsensusSet(entry)
		stalled := entry.Transition != nil && entry.Transition.Stalled != ""
		moved := chain.Status(entry.State) == chain.Moved
		if (stalled || moved) && !workload.IsReady(states.ByOrdinal[o].Pod) {
			lowestUnready = min(lowestUnready, o)
		}
	}
	return slices.DeleteFunc(blocked, func(o int) bool { return o <= lowestUnready || !inConsensusSet[o] })
}
