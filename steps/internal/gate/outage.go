package gate

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file estimates how long a validator is down during a restart, and decides when a restart must be rolled back so
// that the validator is not jailed. A transition's Height is the block height at which the restart began, and its
// JailHeight is the height at which the chain would jail the validator (0 if unknown).

// RestartTime returns how long a restart is expected to take, if the node shuts down promptly.
func (g *Gate) RestartTime() time.Duration {
	return max(plan.RestartTime(g.session.Network), g.slowestRestart)
}

// RecordRestartDuration measures a completed restart by the blocks that the validator has missed. If the restart took
// longer than RestartTime, later restarts of this run are expected to take as long.
func (g *Gate) RecordRestartDuration(observed *census.Census, validator *census.Validator, restart *v1alpha1.Transition) {
	// A restart that an earlier run has begun cannot be measured, because the census holds only the last few commits.
	if g.ResumesEarlierRun || validator == nil || validator.SetEntry == nil {
		return
	}
	replacedWithDeadline := transition.TraitsOf(restart).IsRollingRestart && restart.JailHeight != 0 && restart.Pod != ""
	if !replacedWithDeadline || len(observed.Commits) == 0 {
		return
	}
	// If the validator has not signed yet, assume that it signs the next block.
	firstSignedHeight := cmp.Or(observed.StreakStartHeight(validator.Identity.Address), observed.Commits[len(observed.Commits)-1].Height+1)
	missed := firstSignedHeight - 1 - restart.Height
	if duration := time.Duration(missed) * observed.BlockInterval; duration > g.RestartTime() {
		g.slowestRestart = duration
		g.slowRestartAdvice = remedy.New("an earlier restart of this run took that long; find out why, then %s", remedy.RunCommandAgain)
		g.session.Log.Info("the next restarts are expected to take longer", "validator",
			g.session.LogID(validator.Ordinal), "missed", census.FormatBlocks(int(missed), observed.BlockInterval))
	}
}

// expectLastStart makes the gate expect a restart to take as long as the last start of a pod, unless the user has specified that time.
func (g *Gate) expectLastStart(ctx context.Context, observed *census.Census, pod *corev1.Pod) {
	duration := workload.StartDuration(pod)
	if g.session.Network.Spec.Safety.RestartSeconds > 0 || duration <= g.RestartTime() {
		return
	}
	// On a halted chain, a node may become ready only with the nodes that start after it.
	started, ready := workload.StartedAt(pod), workload.ReadyCondition(pod).LastTransitionTime.Time
	for _, other := range observed.NodeStates.Pods() {
		if at := workload.StartedAt(other); at.Sub(started) > g.RestartTime() && !at.After(ready) {
			return
		}
	}
	// rollcall-node fetches the chain in a start without data, and in a resync. A restart does not repeat that.
	if nodepod.UsesWrapper(workload.NodeContainer(pod)) {
		log, _ := workload.LogHead(ctx, g.session.Clients, pod)
		if height, _ := nodelog.HeightAtStartup(log); height == 0 || nodeapi.ParseReports(log).Sync != nil {
			return
		}
	}
	g.slowestRestart = duration
	g.slowRestartAdvice = remedy.New("pod %s took that long to become ready; if a restart is faster, %s", pod.Name,
		remedy.SetFieldTask("put its time into", "spec.safety.restartSeconds"))
}

// timeUntilJail returns the time from the start of a restart until the chain jails the validator.
func timeUntilJail(observed *census.Census, restart *v1alpha1.Transition) time.Duration {
	return observed.DurationOfBlocks(restart.JailHeight - restart.Height)
}

// minGrace is the lower limit when a pod's termination grace period is shortened to leave time for its restart.
const minGrace = 2 * time.Second

// graceSeconds returns a shortened grace period for the pod's deletion, so that the validator signs again before it
// is jailed. It returns 0 to keep the pod's own grace period.
func (g *Gate) graceSeconds(pod *corev1.Pod, restart *v1alpha1.Transition) int64 {
	if restart.JailHeight == 0 || g.LastCensus == nil || g.LastCensus.BlockInterval <= 0 {
		return 0
	}
	if plan.NeedsFullGracePeriod(g.session.Network, pod) || workload.DeploymentOf(pod) != "" {
		return 0
	}
	grace := plan.RestartGracePeriod(g.session.Network, pod, timeUntilJail(g.LastCensus, restart))
	// reserveRestartTime shortens the grace period so that a restart still fits into the remaining time.
	reserveRestartTime := func(remaining time.Duration) { grace = min(grace, max(minGrace, remaining-g.RestartTime())) }
	switch {
	// This deletion rolls back a failed pod template, or returns to the previous chain data after a failed resync. The
	// validator has been missing blocks since the failed attempt began, so count the remaining time from the current
	// height.
	case transition.TraitsOf(restart).IsRollback || restart.Resync != nil && restart.Resync.Conclusion == string(nodeapi.RestorePreviousData):
		reserveRestartTime(g.LastCensus.DurationOfBlocks(restart.JailHeight - g.LastCensus.Height))
	case !plan.StopsSlowly(pod) && !guardswitch.DisabledByTest("grace-leaves-a-restart"):
		// Even a node that usually stops quickly might hang, and then use its whole grace period.
		reserveRestartTime(timeUntilJail(g.LastCensus, restart))
	}
	if grace >= plan.PodGracePeriod(pod) {
		return 0
	}
	return int64(grace / time.Second)
}

// IsJailNear reports whether a validator has missed so many blocks that only the time for a rollback is left. To give
// the new pod a chance, the result is false until the expected duration of one restart has passed. That delay does not
// apply if the new pod cannot start and can be rolled back.
func (g *Gate) IsJailNear(observed *census.Census, validator *census.Validator, restart *v1alpha1.Transition) bool {
	if restart.JailHeight == 0 || transition.TraitsOf(restart).IsRollback {
		return false
	}
	if validator == nil || observed.BlockInterval <= 0 || !observed.IsMissingBlocks(validator.Identity.Address) {
		return false
	}
	restartBlocks := g.RestartBlocks(observed)
	graceBlocks := observed.BlocksIn(plan.RestartGracePeriod(g.session.Network, validator.Pod, timeUntilJail(observed, restart)))
	reservedBlocks := restartBlocks + restartBlocks/2 // one restart with a margin
	if transition.CanRollBack(restart) {
		const busyNodeFactor = 4 // a rollback on a busy Kubernetes node takes several times as long
		halfOfBudget := (restart.JailHeight - restart.Height) / 2
		reservedBlocks = max(reservedBlocks, graceBlocks+restartBlocks, min(busyNodeFactor*restartBlocks, halfOfBudget))
	}
	earliestHeight := restart.Height + max(restartBlocks, graceBlocks)
	if transition.CanRollBack(restart) && FailsToStart(validator, restart) {
		earliestHeight = restart.Height
	}
	return observed.Height > max(earliestHeight, restart.JailHeight-reservedBlocks) && !guardswitch.DisabledByTest("jail-deadline")
}

// FailsToStart reports whether the replacement pod crashes, or has an error that will not resolve itself.
func FailsToStart(validator *census.Validator, restart *v1alpha1.Transition) bool {
	if validator == nil || validator.Pod == nil || string(validator.Pod.UID) == restart.Pod {
		return false
	}
	if exit := workload.LastExit(validator.Pod); exit != nil && exit.ExitCode == nodeapi.ExitCodeBadSettings {
		return false // the pod restarts by itself with its previous settings
	}
	diagnosis := workload.Diagnose(validator.Pod)
	return workload.IsCrashLooping(validator.Pod) || diagnosis.Text != "" && diagnosis.Persistence == workload.ProblemPermanent
}

// minOutageBlocks is the least number of blocks that a restart costs, even on a slow chain. The reason is that the
// observed height lags behind the chain's latest block, and a node joins consensus only at a block boundary.
const minOutageBlocks = 4

// RestartBlocks is how many blocks a restart is expected to cost.
func (g *Gate) RestartBlocks(observed *census.Census) int64 {
	return max(minOutageBlocks, observed.BlocksIn(g.RestartTime()))
}
