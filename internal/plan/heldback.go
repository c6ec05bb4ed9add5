package plan

import (
	"math"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// HeldBack returns the members of the consensus set whose lost pods an OrderedReady StatefulSet does not recreate,
// because Rollcall has left a pod with a lower ordinal unready. That pod's restart or key change has stalled, or
// its key has moved to another network.
func HeldBack(n *v1alpha1.ValidatorNetwork, u *workload.Units) roster.Ordinals {
	held := u.HeldBack()
	if len(held) == 0 {
		return nil
	}
	lowest, members := math.MaxInt, map[int]bool{}
	for _, e := range n.Status.Roster {
		o := int(e.Ordinal)
		members[o] = InSet(e)
		stalled := e.Transition != nil && e.Transition.Stalled != ""
		moved := chain.Status(e.State) == chain.Moved
		if (stalled || moved) && !workload.Ready(u.Each[o].Pod) {
			lowest = min(lowest, o)
		}
	}
	return slices.DeleteFunc(held, func(o int) bool { return o <= lowest || !members[o] })
}
