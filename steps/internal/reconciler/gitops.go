package reconciler

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Rollcall coordinates with Flux and Argo CD through annotations on the validators' StatefulSets, and this file updates
// two of them. The "reported" annotation names a pending pod template revision that Rollcall does not deploy by itself;
// the tools' health checks read it. The "hold" annotation keeps the tool from changing the StatefulSet while an
// operation is unfinished.

// annotateStatefulSets updates the annotations for Flux and Argo CD. Call it after the conditions are written,
// because a GitOps health check reads them once a revision is annotated as reported. It needs no lock: the write
// carries the StatefulSet's current fencing token, so it fails after a write by any later run.
func annotateStatefulSets(ctx context.Context, s *step.Session, workloads *workload.Units, report drift.Report) {
	rolloutState := rollout.Of(s.Network, workloads)
	for _, ordinal := range rolloutState.FromGit() {
		unit, annotations := workloads.Each[ordinal], rolloutState.Marks(ordinal)
		// Keep an existing hold only if a repair follows, which removes the hold when it ends.
		repairEndsHold := report.Repair != nil && (annotations.Hold != "" || unit.GitOps.SetAside() != "")
		annotations.Hold = ""
		if repairEndsHold {
			annotations.Hold = unit.GitOps.Hold
		}
		annotations.Reported = ""
		if report.Rollout.Reported() {
			annotations.Reported = unit.Template
		}
		if unit.Unobserved || unit.GitOps.Has(annotations) {
			continue
		}
		change := workload.Change{Token: unit.GitOps.Token, Check: context.Cause}
		err := workload.Mark(ctx, s.ClientsOf(ordinal), workloads.Order.StatefulSet(ordinal), annotations, change)
		if err != nil && !fault.Is(err, fault.LockLost) {
			s.Log.Warn("the annotations for "+unit.GitOps.Tool+" are outdated", "error", err)
		}
	}
}

// canAnnotateForGitOps reports whether a GitOps tool manages any StatefulSet, and no run has started since the caller
// read the lock. before is the state that the caller read.
func stillIdle(ctx context.Context, s *step.Session, workloads *workload.Units, before lock.Standing) bool {
	if len(rollout.Of(s.Network, workloads).FromGit()) == 0 {
		return false
	}
	after, err := readLock(ctx, s, s.Network)
	return err == nil && !after.Busy() && after.Info.Token == before.Info.Token
}
