package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Mark writes the annotations for Flux and Argo CD to a node's StatefulSet, and reports whether they have changed.
func Mark(ctx context.Context, s *step.Session, u *workload.Units, node int, m workload.Marks, c workload.Change) (bool, error) {
	if now := u.Each[node].GitOps; now.Known && now.Marks == m {
		return false, nil
	}
	if m.Hold == "" {
		// Kubernetes may have pruned the revision. The tool then applies it again.
		if _, err := s.Workload.Apply(ctx, rollout.Of(s.Network, u).Restage(node), c); err != nil && !fault.Is(err, fault.Config) {
			return false, err
		}
	}
	return true, workload.Mark(ctx, s.ClientsOf(node), u.Order.StatefulSet(node), m, c)
}

// releaseHolds ends the holds that no transition needs, and returns the workloads as they are then.
func (g *Gate) releaseHolds(ctx context.Context, u *workload.Units) (*workload.Units, error) {
	facts, stale := g.Facts(u), false
	for _, o := range facts.FromGit() {
		changed, err := Mark(ctx, g.s, u, o, facts.Marks(o), g.s.Change())
		if err != nil {
			return nil, err
		}
		stale = stale || changed
	}
	if stale {
		return g.Units(ctx)
	}
	return u, nil
}
