package reconciler

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// markSets updates the annotations for Flux and Argo CD. It follows the write of the conditions, because a health check relies
// on those for a reported revision. It needs no lock: any write of a later run fences the last run's token.
func markSets(ctx context.Context, s *step.Session, u *workload.Units, r drift.Report, token int64) {
	facts := rollout.Of(s.Network, u)
	change := workload.Change{Token: max(token, s.Network.Status.Token), Check: context.Cause}
	for _, o := range facts.FromGit() {
		unit, m := u.Each[o], facts.Marks(o)
		if unit.Unobserved {
			continue
		}
		if r.Repair == nil { // no run is going to continue the transition
			m.Hold = ""
		}
		if m.Reported = ""; r.Rollout.Reported() {
			m.Reported = unit.Template
		}
		if _, err := gate.Mark(ctx, s, u, o, m, change); err != nil && !fault.Is(err, fault.LockLost) {
			s.Log.Warn("the annotations for "+unit.GitOps.Tool+" are outdated", "error", err)
		}
	}
}
