package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// releaseHolds removes the holds that no transition needs any more, and returns the current workloads. A hold is an
// annotation that keeps Flux or Argo CD from overwriting a StatefulSet during a restart.
func (g *Gate) releaseHolds(ctx context.Context, u *workload.Units) (*workload.Units, error) {
	facts, stale := g.Facts(u), false
	for _, o := range facts.FromGit() {
		m, c := facts.Marks(o), g.s.Change()
		if u.Each[o].GitOps.Has(m) {
			continue
		}
		stale = true
		if m.Hold == "" {
			// Kubernetes may have pruned the revision that is to be restored. The GitOps tool then applies it again.
			if err := g.Apply(ctx, facts.Restage(o)); err != nil && !fault.Is(err, fault.Config) {
				return nil, err
			}
		}
		if err := workload.Mark(ctx, g.s.ClientsOf(o), u.Order.StatefulSet(o), m, c); err != nil {
			return nil, err
		}
	}
	if stale {
		return g.Units(ctx)
	}
	return u, nil
}
