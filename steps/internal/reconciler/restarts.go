package reconciler

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// maxRestartChecks bounds the chain nodes that one reconciliation checks. A sample is enough, because the nodes usually
// all wait for the same change of the pod template.
const maxRestartChecks = 16

// checkRestarts checks whether the chain nodes with a pending pod template (a template that their pod does not run yet)
// could restart, both after an eviction and in a rolling restart. Suppose that a deployment tool writes a new template
// that uses a new ConfigMap, and deletes the old ConfigMap. The running pod is not affected, but a new pod of the old
// revision could not start. Other nodes are not checked.
func checkRestarts(ctx context.Context, s *step.Session, workloads *workload.NodeStates) drift.RestartFailures {
	var afterEviction, inRollingRestart []restartcheck.Restart
	// Skip the scheduling check, because an obstacle such as a cordon is temporary. Also skip three checks that can
	// only warn, because this function reports only refusals.
	skip := []diag.Check{diag.Scheduling, diag.LivenessProbe, diag.ImageDigests, diag.UnguardedRestarts}
	nodes := s.DesiredNodes()
	// Check followers only if no validator has a pending template, so that a problem of a follower never delays a
	// validator.
	if !slices.ContainsFunc(nodes, func(ordinal int) bool { return workloads.ByOrdinal[ordinal].IsOutdated }) {
		nodes = plan.RunningFollowers(workloads)
	}
	for _, ordinal := range nodes {
		if nodeState := workloads.ByOrdinal[ordinal]; nodeState.IsOutdated && !nodeState.HasUnobservedChange && len(afterEviction) < maxRestartChecks {
			afterEviction = append(afterEviction, restartcheck.Restart{Ordinal: ordinal, Revision: nodeState.NextPodRevision, SkippedChecks: skip})
			inRollingRestart = append(inRollingRestart,
				restartcheck.Restart{Ordinal: ordinal, Revision: nodeState.TemplateRevision, RollbackRevision: nodeState.PodRevision, SkippedChecks: skip})
		}
	}
	refusals := func(restarts []restartcheck.Restart) []diag.Finding {
		return slices.DeleteFunc(s.RestartChecker(workloads).Report(ctx, restarts), func(r diag.Finding) bool {
			return r.Severity != diag.Failed
		})
	}
	return drift.RestartFailures{IfPodLost: refusals(afterEviction), IfRolled: refusals(inRollingRestart)}
}

// outdatedFollowers returns the sentries, RPC nodes and seeds that have a pending pod template.
func outdatedFollowers(workloads *workload.NodeStates) roster.Ordinals {
	return slices.DeleteFunc(plan.RunningFollowers(workloads), func(ordinal int) bool { return !workloads.ByOrdinal[ordinal].IsOutdated })
}
