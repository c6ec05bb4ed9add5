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

// markSets updates the annotations for Flux and Argo CD. It follows the write of the conditions, because a health check relies
// on those for a reported revision. It needs no lock: it keeps the StatefulSet's token, so any write of a later run fences it.
func markSets(ctx context.Context, s *step.Session, u *workload.Units, r drift.Report) {
	facts := rollout.Of(s.Network, u)
	for _, o := range facts.FromGit() {
		unit, m := u.Each[o], facts.Marks(o)
		repairEndsHold := r.Repair != nil && (m.Hold != "" || unit.GitOps.SetAside() != "")
		if m.Hold = ""; repairEndsHold {
			m.Hold = unit.GitOps.Hold
		}
		if m.Reported = ""; r.Rollout.Reported() {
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

// stillIdle reports whether there is a StatefulSet to mark, and no run has started before u was listed.
func stillIdle(ctx context.Context, s *step.Session, u *workload.Units, before lock.Standing) bool {
	if len(rollout.Of(s.Network, u).FromGit()) == 0 {
		return false
	}
	after, err := lockStanding(ctx, s, s.Network)
	return err == nil && !after.Busy() && after.Info.Token == before.Info.Token
}
