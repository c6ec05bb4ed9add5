package restart

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the rules for a restart that pauses the chain with a user's consent, because the validator is needed
// for the quorum. Normally a halt does not show that a new pod is broken. Here a lasting halt is the only sign of
// that, and the deadline must be a time, because the height does not advance.

// causesPause reports whether the restarted validators are the only reason why the chain produces no blocks. It
// ignores the readiness of the other validators, because a readiness probe may depend on blocks or peers.
func (g *Runner) causesPause(u *workload.Units, restarted roster.Ordinals) bool {
	if !slices.ContainsFunc(restarted, g.MayPause) || control.Disabled("pause-rollback") {
		return false
	}
	var total, down int64
	for _, e := range g.s.Network.Status.Roster {
		o := int(e.Ordinal)
		pod := u.Each[o].Pod
		total += e.Power
		if u.Order.ValidatorsOf(restarted).Has(o) {
			continue
		}
		gone := pod == nil || pod.DeletionTimestamp != nil
		if gone || workload.NodeLost(pod) || workload.Trouble(pod) != "" {
			down += e.Power
		}
	}
	return down == 0 || quorum.Power{Total: total, Live: total - down}.OK()
}

// pauseTimeout is how long to wait for blocks once the restarted node responds and has peers.
func (g *Runner) pauseTimeout() time.Duration { return max(g.Patience.TroubleAfter, g.RestartTime()) }
