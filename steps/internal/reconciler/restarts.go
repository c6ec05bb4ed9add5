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

// maxChecked bounds the requests of a reconciliation. StatefulSets with a pending template usually have the same change.
const maxChecked = 16

// checkRestarts checks whether the nodes with a pending pod template could restart, both after an eviction and in a
// rolling restart. The tool that wrote the template may have pruned objects that the running revision needs. Other
// nodes cost no request.
func checkRestarts(ctx context.Context, s *step.Session, u *workload.Units) drift.Restarts {
	var lost, rolled []restartcheck.Restart
	// A scheduling obstacle such as a cordon is temporary, and the other skipped checks only warn.
	skip := []restartcheck.Name{restartcheck.Scheduling, restartcheck.Liveness, restartcheck.Digests, restartcheck.Unguarded}
	nodes := s.WantedNodes()
	if !slices.ContainsFunc(nodes, func(o int) bool { return u.Each[o].Old }) { // followers come last, so that they delay no validator
		nodes = plan.RunningFollowers(u)
	}
	for _, o := range nodes {
		if unit := u.Each[o]; unit.Old && !unit.Unobserved && len(lost) < maxChecked {
			lost = append(lost, restartcheck.Restart{Ordinal: o, Revision: unit.Next, Skip: skip})
			rolled = append(rolled, restartcheck.Restart{Ordinal: o, Revision: unit.Template, Fallback: unit.Revision, Skip: skip})
		}
	}
	refusals := func(restarts []restartcheck.Restart) []restartcheck.Result {
		return slices.DeleteFunc(s.Checks(u).Report(ctx, restarts), func(r restartcheck.Result) bool { return r.Verdict != restartcheck.Refused })
	}
	return drift.Restarts{Lost: refusals(lost), Roll: refusals(rolled)}
}

// outdatedFollowers returns the sentries, RPC nodes and seeds that have a pending pod template.
func outdatedFollowers(u *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(plan.RunningFollowers(u), func(o int) bool { return !u.Each[o].Old })
}
