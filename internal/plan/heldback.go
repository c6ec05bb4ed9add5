package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// HeldBack returns the members whose lost pods OrderedReady does not recreate, because an operation has left
// a lower pod unready: its transition has stalled, or its key has moved to another network.
func HeldBack(n *v1alpha1.ValidatorNetwork, u *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(u.HeldBack(), func(ordinal int) bool {
		e := network.Entry(n, ordinal)
		return e == nil || !InSet(*e) || !slices.ContainsFunc(n.Status.Roster, func(lower v1alpha1.RosterEntry) bool {
			left := lower.Transition != nil && lower.Transition.Stalled != "" || chain.Status(lower.State) == chain.Moved
			return int(lower.Ordinal) < ordinal && left && !workload.Ready(u.Each[int(lower.Ordinal)].Pod)
		})
	})
}
