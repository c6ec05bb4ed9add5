package restart

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file ends a halt that is caused by a restart in the middle of a consensus round. If the restarted node's
// write-ahead log lacks the proposal, as celestia-core's does by default, the node stays stuck in the prevote step. A
// second restart (a "redial") fixes that: the node then replays the proposal's timeout before it receives any prevote.

// findStuckNode returns a restarted validator that was stuck at the last diagnosis of the halt, and whose pod can be
// restarted again.
func (p *prover) findStuckNode(ctx context.Context, nodeStates *workload.NodeStates) (ordinal int, found bool) {
	for _, o := range p.unprovenNodes {
		pod := nodeStates.ByOrdinal[o].Pod
		stuck := pod != nil && slices.Contains(p.haltMonitor.suspectedStuckPods(), pod.UID)
		if stuck && p.redials.counts[o] < MaxRedials && p.checkRedialPossible(ctx, nodeStates, o) == nil {
			return o, !guardswitch.DisabledByTest("stuck-round")
		}
	}
	return 0, false
}

// requestStuckNodeRestart adds the restart of one stuck node to podActions, which the caller applies after the poll.
// One node is restarted at a time, because its vote may be enough for the other nodes to continue. The result is true
// if a stuck node was found, even if its restart must still wait for a second diagnosis or for DNS caches.
func (p *prover) requestStuckNodeRestart(ctx context.Context, nodeStates *workload.NodeStates, podActions *gate.PodActions) bool {
	o, found := p.findStuckNode(ctx, nodeStates)
	confirmed := found && slices.Contains(p.haltMonitor.confirmedStuckPods, nodeStates.ByOrdinal[o].Pod.UID)
	if confirmed && !p.redials.inProgress && !DNSCacheMayBeStale(nodeStates, p.session.Now(), o) {
		podActions.Restart = p.redialFunc(nodeStates, o, func() {
			p.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventStuckRound,
				p.session.Layout.Name(o)+" does not leave the prevote step of the halted chain, and is restarted again")
		})
	}
	return found
}
