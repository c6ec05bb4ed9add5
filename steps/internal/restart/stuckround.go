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

// This file ends a halt that is caused by a restart in the middle of a consensus round. If the restarted node's
// write-ahead log lacks the proposal, as celestia-core's does by default, the node stays stuck in the prevote step. A
// second restart (a "redial") fixes that: the node then replays the proposal's timeout before it receives any prevote.

// findStuckNode returns a restarted validator that the last diagnosis found stuck, and that may be restarted again.
func (p *prover) stuckNode(ctx context.Context, units *workload.Units) (ordinal int, found bool) {
	for _, o := range p.left {
		pod := units.Each[o].Pod
		stuck := pod != nil && slices.Contains(p.halt.suspects(), pod.UID)
		if stuck && p.links.redials[o] < MaxRedials && p.refuseRedial(ctx, units, o) == nil {
			return o, !control.Disabled("stuck-round")
		}
	}
	return 0, false
}

// requestStuckNodeRestart adds the restart of one stuck node to effects, which the caller applies after the poll. That
// node's vote may let the other nodes continue. It reports whether a stuck node was found, even if its restart must
// still wait.
func (p *prover) findStuck(ctx context.Context, units *workload.Units, effects *gate.Effects) bool {
	o, found := p.stuckNode(ctx, units)
	confirmed := found && slices.Contains(p.halt.stuck, units.Each[o].Pod.UID)
	if confirmed && !p.links.active && !FreshAddresses(units, p.s.Now(), o) {
		effects.Restart = p.redialFor(units, o, func() {
			p.s.Event(ctx, network.Warning, v1alpha1.EventStuckRound,
				p.s.Order.Name(o)+" does not leave the prevote step of the halted chain, and is restarted again")
		})
	}
	return found
}
