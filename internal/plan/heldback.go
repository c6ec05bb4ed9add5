package plan

import (
	"math"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// HeldBack returns the members whose lost pods OrderedReady does not recreate, because an operation has left
// a lower pod unready: its transition has stalled, or its key has moved to another network.
func HeldBack(n *v1alpha1.ValidatorNetwork, u *workload.Units) roster.Ordinals {
	held := u.HeldBack()
	if len(held) == 0 {
		return nil
	}
	lowest, members := math.MaxInt, map[int]bool{}
	for _, e := range n.Status.Roster {
		o := int(e.Ordinal)
		members[o] = InSet(e)
		if left := e.Transition != nil && e.Transition.Stalled != "" || chain.Status(e.State) == chain.Moved; left && !workload.Ready(u.Each[o].Pod) {
			lowest = min(lowest, o)
		}
	}
	return slices.DeleteFunc(held, func(o int) bool { return o <= lowest || !members[o] })
}
