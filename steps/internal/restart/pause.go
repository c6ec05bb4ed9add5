package restart

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the rules for a restart that pauses the chain with a user's consent. A halted chain
// is otherwise no evidence against a new pod. Here it is the only evidence, and no height is a deadline.

// ownsPause reports whether only the restarted validators explain a chain without blocks. The other
// members' readiness shows nothing, because a probe may need blocks or peers.
func (g *Runner) ownsPause(u *workload.Units, restarted roster.Ordinals) bool {
	if !slices.ContainsFunc(restarted, g.MayPause) || control.Disabled("pause-rollback") {
		return false
	}
	var total, down int64
	for _, e := range g.s.Network.Status.Roster {
		o := int(e.Ordinal)
		pod := u.Each[o].Pod
		if total += e.Power; !u.Order.ValidatorsOf(restarted).Has(o) && (pod == nil || pod.DeletionTimestamp != nil || workload.NodeLost(pod) || workload.Trouble(pod) != "") {
			down += e.Power
		}
	}
	return down == 0 || quorum.Power{Total: total, Live: total - down}.OK()
}

// pausePatience is how long blocks may fail to resume once the restarted node responds and has peers.
func (g *Runner) pausePatience() time.Duration { return max(g.Patience.TroubleAfter, g.RestartTime()) }
