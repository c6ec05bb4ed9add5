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
const maxChecked = 16

// checkRestarts checks whether the chain nodes whose pod template has changed could restart, both after an eviction and
// in a rolling restart. They may be unable to, because the tool that wrote the template may have pruned objects that
// the running revision needs. Nodes without a pending template are not checked.
func checkRestarts(ctx context.Context, s *step.Session, workloads *workload.Units) drift.Restarts {
	var afterEviction, inRollingRestart []restartcheck.Restart
	// A scheduling obstacle such as a cordon is temporary, and the other skipped checks only warn.
	skip := []restartcheck.Name{restartcheck.Scheduling, restartcheck.Liveness, restartcheck.Digests, restartcheck.Unguarded}
	nodes := s.WantedNodes()
	// Check followers (non-validator nodes) only if no validator has a pending template, so that a problem of a
	// follower never delays a validator.
	if !slices.ContainsFunc(nodes, func(ordinal int) bool { return workloads.Each[ordinal].Old }) {
		nodes = plan.RunningFollowers(workloads)
	}
	for _, ordinal := range nodes {
		if unit := workloads.Each[ordinal]; unit.Old && !unit.Unobserved && len(afterEviction) < maxChecked {
			afterEviction = append(afterEviction, restartcheck.Restart{Ordinal: ordinal, Revision: unit.Next, Skip: skip})
			inRollingRestart = append(inRollingRestart, restartcheck.Restart{Ordinal: ordinal, Revision: unit.Template, Fallback: unit.Revision, Skip: skip})
		}
	}
	refusals := func(restarts []restartcheck.Restart) []restartcheck.Result {
		return slices.DeleteFunc(s.Checks(workloads).Report(ctx, restarts), func(r restartcheck.Result) bool { return r.Verdict != restartcheck.Refused })
	}
	return drift.Restarts{Lost: refusals(afterEviction), Roll: refusals(inRollingRestart)}
}

// outdatedFollowers returns the sentries, RPC nodes and seeds that have a pending pod template.
func outdatedFollowers(workloads *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(plan.RunningFollowers(workloads), func(ordinal int) bool { return !workloads.Each[ordinal].Old })
}
