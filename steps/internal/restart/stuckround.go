package restart

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file ends a halt that a restart within a consensus round has caused. A node whose write-ahead log
// lacks the proposal, as celestia-core's does by default, is then stuck (see chain.Inspection). At its next
// start it replays the proposal's timeout before it receives any prevote, and continues.

// stuckNode returns a restarted validator that the last diagnosis found stuck, and that may be restarted again.
func (p *prover) stuckNode(ctx context.Context, u *workload.Units) (ordinal int, found bool) {
	for _, o := range p.left {
		pod := u.Each[o].Pod
		stuck := pod != nil && slices.Contains(p.halt.suspects(), pod.UID)
		if stuck && p.links.redials[o] < MaxRedials && p.refuseRedial(ctx, u, o) == nil {
			return o, !control.Disabled("stuck-round")
		}
	}
	return 0, false
}

// findStuck requests the restart of one stuck node, because its vote may let the other nodes continue. It reports
// whether such a restart is due.
func (p *prover) findStuck(ctx context.Context, u *workload.Units, then *gate.Effects) bool {
	o, due := p.stuckNode(ctx, u)
	confirmed := due && slices.Contains(p.halt.stuck, u.Each[o].Pod.UID)
	if confirmed && !p.links.active && !FreshAddresses(u, p.s.Now(), o) {
		then.Restart = p.redialFor(u, o, func() {
			p.s.Event(ctx, network.Warning, v1alpha1.EventStuckRound, p.s.Order.Name(o)+" does not leave the prevote step of the halted chain, and is restarted again")
		})
	}
	return due
}
