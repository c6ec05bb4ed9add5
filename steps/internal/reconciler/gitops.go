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

// annotateStatefulSets updates the annotations for Flux and Argo CD. Call it after the conditions are written,
// because a GitOps health check reads them once a revision is annotated as reported. It needs no lock: the write
// carries the StatefulSet's current fencing token, so it fails after a write by any later run.
func annotateStatefulSets(ctx context.Context, s *step.Session, u *workload.Units, r drift.Report) {
	facts := rollout.Of(s.Network, u)
	for _, o := range facts.FromGit() {
		unit, m := u.Each[o], facts.Marks(o)
		repairEndsHold := r.Repair != nil && (m.Hold != "" || unit.GitOps.SetAside() != "")
		m.Hold = ""
		if repairEndsHold {
			m.Hold = unit.GitOps.Hold
		}
		m.Reported = ""
		if r.Rollout.Reported() {
			m.Reported = unit.Template
		}
		if unit.Unobserved || unit.GitOps.Has(m) {
			continue
		}
		change := workload.Change{Token: unit.GitOps.Token, Check: context.Cause}
		if err := workload.Mark(ctx, s.ClientsOf(o), u.Order.StatefulSet(o), m, change); err != nil && !fault.Is(err, fault.LockLost) {
			s.Log.Warn("the annotations for "+unit.GitOps.Tool+" are outdated", "error", err)
		}
	}
}

// stillIdle reports whether a GitOps tool manages any StatefulSet, and no run has started since the lock state
// before was read.
func stillIdle(ctx context.Context, s *step.Session, u *workload.Units, before lock.Standing) bool {
	if len(rollout.Of(s.Network, u).FromGit()) == 0 {
		return false
	}
	after, err := readLock(ctx, s, s.Network)
	return err == nil && !after.Busy() && after.Info.Token == before.Info.Token
}
