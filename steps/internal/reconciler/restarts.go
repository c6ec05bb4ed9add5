package reconciler

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// maxRestartChecks bounds the chain nodes that one reconciliation checks. A sample is enough, because StatefulSets with
// a pending template usually have the same change.
const maxRestartChecks = 16

// checkRestarts checks whether the chain nodes whose pod template has changed could restart, both after an eviction and
// in a rolling restart. They may be unable to, because the tool that wrote the template may have pruned objects that
// the running revision needs. Nodes without a pending template are not checked.
func checkRestarts(ctx context.Context, s *step.Session, workloads *workload.NodeStates) drift.RestartFailures {
	var afterEviction, inRollingRestart []restartcheck.Restart
	// A scheduling obstacle such as a cordon is temporary, and the other skipped checks only warn.
	skip := []restartcheck.CheckName{restartcheck.SchedulingCheck, restartcheck.LivenessCheck, restartcheck.DigestsCheck, restartcheck.UnguardedRestartsCheck}
	nodes := s.DesiredNodes()
	// Check followers (non-validator nodes) only if no validator has a pending template, so that a problem of a
	// follower never delays a validator.
	if !slices.ContainsFunc(nodes, func(ordinal int) bool { return workloads.ByOrdinal[ordinal].IsOutdated }) {
		nodes = plan.RunningFollowers(workloads)
	}
	for _, ordinal := range nodes {
		if unit := workloads.ByOrdinal[ordinal]; unit.IsOutdated && !unit.HasUnobservedChange && len(afterEviction) < maxRestartChecks {
			afterEviction = append(afterEviction, restartcheck.Restart{Ordinal: ordinal, Revision: unit.NextPodRevision, SkippedChecks: skip})
			inRollingRestart = append(inRollingRestart, restartcheck.Restart{Ordinal: ordinal, Revision: unit.TemplateRevision, RollbackRevision: unit.PodRevision, SkippedChecks: skip})
		}
	}
	refusals := func(restarts []restartcheck.Restart) []restartcheck.Result {
		return slices.DeleteFunc(s.RestartChecker(workloads).Report(ctx, restarts), func(r restartcheck.Result) bool { return r.Verdict != restartcheck.Refused })
	}
	return drift.RestartFailures{IfPodLost: refusals(afterEviction), IfRolled: refusals(inRollingRestart)}
}

// outdatedFollowers returns the sentries, RPC nodes and seeds that have a pending pod template.
func outdatedFollowers(workloads *workload.NodeStates) roster.Ordinals {
	return slices.DeleteFunc(plan.RunningFollowers(workloads), func(ordinal int) bool { return !workloads.ByOrdinal[ordinal].IsOutdated })
}
