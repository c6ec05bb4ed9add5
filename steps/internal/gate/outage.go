package gate

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// RestartTime is how long the restart of a node that stops promptly takes in this cluster.
func (g *Gate) RestartTime() time.Duration { return max(plan.RestartTime(g.s.Network), g.slowest) }

// NoteOutage measures a completed restart by the blocks that the validator has missed. If the restart took longer
// than RestartTime, later restarts of this run are expected to take as long.
func (g *Gate) NoteOutage(c *census.Census, v *census.Validator, t *v1alpha1.Transition) {
	// Only the last commits are known, so the outage of an earlier run's restart cannot be measured.
	if g.Inherited || v == nil || v.Member == nil {
		return
	}
	replacedWithDeadline := transition.Of(t).Trial && t.JailHeight != 0 && t.Pod != ""
	if !replacedWithDeadline || len(c.Commits) == 0 {
		return
	}
	missed := cmp.Or(c.StreakStart(v.Identity.Address), c.Commits[len(c.Commits)-1].Height+1) - 1 - t.Height
	if took := time.Duration(missed) * c.Interval; took > g.RestartTime() {
		g.slowest = took
		g.s.Log.Info("the next restarts are expected to take longer", "validator", g.s.ID(v.Ordinal), "missed", census.Blocks(int(missed), c.Interval))
	}
}

// untilJail returns the time from the start of a restart until the chain jails the validator.
func untilJail(c *census.Census, t *v1alpha1.Transition) time.Duration {
	return c.Lasts(t.JailHeight - t.Height)
}

// minGrace is the shortest grace period of a deletion.
const minGrace = 2 * time.Second

// graceSeconds returns a shortened grace period for the pod's deletion, so that the validator signs again before it
// is jailed. It returns 0 to keep the pod's own grace period.
func (g *Gate) graceSeconds(p *corev1.Pod, t *v1alpha1.Transition) int64 {
	if t.JailHeight == 0 || g.Last == nil || g.Last.Interval <= 0 {
		return 0
	}
	if plan.NeedsGrace(g.s.Network, p) || workload.DeploymentOf(p) != "" {
		return 0
	}
	grace := plan.Grace(g.s.Network, p, untilJail(g.Last, t))
	leaveRestart := func(left time.Duration) { grace = min(grace, max(minGrace, left-g.RestartTime())) }
	switch {
	// The pod or its data has failed, and the rollback needs the remaining time.
	case transition.Of(t).Returns || t.Resync != nil && t.Resync.Conclusion == string(nodeapi.Revert):
		leaveRestart(g.Last.Lasts(t.JailHeight - g.Last.Height))
	case !plan.StopsSlowly(p) && !control.Disabled("grace-leaves-a-restart"): // even a node that usually stops quickly may hang
		leaveRestart(untilJail(g.Last, t))
	}
	if grace >= plan.OwnGrace(p) {
		return 0
	}
	return int64(grace / time.Second)
}

// JailIsNear reports whether a validator has missed so many blocks that only the time for a rollback is left. It is
// false during the expected duration of one restart, unless the new template keeps the pod from starting.
func (g *Gate) JailIsNear(c *census.Census, v *census.Validator, t *v1alpha1.Transition) bool {
	if t.JailHeight == 0 || transition.Of(t).Returns {
		return false
	}
	if v == nil || c.Interval <= 0 || !c.Absent(v.Identity.Address) {
		return false
	}
	outage := g.RestartBlocks(c)
	grace := c.BlocksIn(plan.Grace(g.s.Network, v.Pod, untilJail(c, t)))
	reserve := outage + outage/2 // one restart with a margin
	if transition.Revertible(t) {
		const busyNodeFactor = 4 // a rollback on a busy node takes several times as long
		halfOfBudget := (t.JailHeight - t.Height) / 2
		reserve = max(reserve, grace+outage, min(busyNodeFactor*outage, halfOfBudget))
	}
	earliest := t.Height + max(outage, grace)
	if transition.Revertible(t) && FailsToStart(v, t) {
		earliest = t.Height
	}
	return c.Height > max(earliest, t.JailHeight-reserve) && !control.Disabled("jail-deadline")
}

// FailsToStart reports whether the replacement pod crashes, or has an error that will not resolve itself.
func FailsToStart(v *census.Validator, t *v1alpha1.Transition) bool {
	if v == nil || v.Pod == nil || string(v.Pod.UID) == t.Pod {
		return false
	}
	if exit := workload.LastExit(v.Pod); exit != nil && exit.ExitCode == ExitSettings {
		return false // it starts again with the previous settings
	}
	d := workload.Diagnose(v.Pod)
	return workload.CrashLooping(v.Pod) || d.Text != "" && d.Outlook == workload.Lasting
}

// minOutageBlocks is the least number of blocks that a restart costs, even on a slow chain. The observed height lags
// behind the head, and a node joins consensus only at a block boundary.
const minOutageBlocks = 4

// RestartBlocks is how many blocks a restart is expected to cost.
func (g *Gate) RestartBlocks(c *census.Census) int64 {
	return max(minOutageBlocks, c.BlocksIn(g.RestartTime()))
}
