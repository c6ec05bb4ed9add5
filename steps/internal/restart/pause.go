package restart

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file handles the restart of a validator that the quorum needs. The chain halts during such a restart (a
// "pause"), so the user must allow it with --allow-pause. Two rules differ from other restarts:
//   - If the chain does not resume, the new pod counts as failed. Normally its signatures would decide, but a halted
//     chain has none to show.
//   - The deadline is a duration and not a block height, because the height does not advance.

// isOnlyCauseOfHalt reports whether the user has allowed a pause for these restarts, and the other validators that are
// down could not halt the chain by themselves. If the chain is halted, the restarts are then the only cause. A pod that
// is merely not ready does not count as down, because a readiness probe may depend on blocks or peers.
func (r *Runner) isOnlyCauseOfHalt(nodeStates *workload.NodeStates, restarted roster.Ordinals) bool {
	if !slices.ContainsFunc(restarted, r.IsChainPauseAccepted) || guardswitch.DisabledByTest("pause-rollback") {
		return false
	}
	var totalPower, downPower int64
	for _, member := range r.session.Network.Status.Roster {
		o := int(member.Ordinal)
		pod := nodeStates.ByOrdinal[o].Pod
		totalPower += member.Power
		if nodeStates.Layout.ValidatorsOf(restarted).Has(o) {
			continue
		}
		gone := pod == nil || pod.DeletionTimestamp != nil
		if gone || workload.IsKubernetesNodeLost(pod) || workload.StartupProblem(pod) != "" {
			downPower += member.Power
		}
	}
	return downPower == 0 || quorum.Power{Total: totalPower, Live: totalPower - downPower}.HasQuorum()
}

// pauseTimeout is how long to wait for blocks once the restarted node responds and has peers.
func (r *Runner) pauseTimeout() time.Duration { return max(r.Timeouts.TroubleAfter, r.RestartTime()) }

// pauseTimeoutError returns the error for a chain that has not resumed within pauseTimeout. It includes the diagnosis of
// the halt if that names a validator other than the restarted ones.
func (p *prover) pauseTimeoutError() error {
	err := fault.New(fault.TimedOut, "the node of %s responds, but blocks did not resume within %s", p.JoinNames(p.unprovenNodes), p.pauseTimeout())
	diagnosis, layout := p.haltMonitor.diagnosis, p.session.Layout
	if diagnosis == nil || !diagnosis.AffectsOthersThan(layout.Names(p.unprovenNodes.Union(layout.ValidatorsOf(p.unprovenNodes)))) {
		return err
	}
	return haltedByOthersError{err.Because("%s", diagnosis.Message), diagnosis.FullAdvice()}
}
