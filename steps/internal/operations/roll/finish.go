package roll

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// FinishRestart completes the restarts that an earlier run has recorded: it waits for the validators to sign, or
// rolls them back. It drops a restart whose pod that run has not deleted, because the quorum checks are out of date.
func FinishRestart(ctx context.Context, _ *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	var started roster.Ordinals
	// The earlier run may have left the update strategy OnDelete. A pod that was lost since then has the new
	// template, so it is verified together with the batch.
	if g.Last != nil {
		var err error
		if started, err = g.ExtendTrial(ctx, g.Last, batch); err != nil {
			return err
		}
	}
	for _, o := range batch {
		switch t := g.Pending(o); {
		case !gate.Untouched(u.Each[o], t):
			started = started.And(roster.Ordinals{o})
		case transition.Of(t).Trial:
			if err := g.Drop(ctx, o); err != nil {
				return err
			}
		}
	}
	if len(started) == 0 {
		return nil
	}
	return g.Conclude(ctx, started, nil)
}

// FinishRollback continues the rollbacks of an earlier run.
func FinishRollback(ctx context.Context, _ *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	return g.RollBack(ctx, u, batch, errors.New("an earlier run found that the new pod did not sign"))
}

// startHeldBack creates the pods that a StatefulSet with OrderedReady does not recreate while a lower pod is
// unready. A run of reconcile does this first, because a restart that cannot continue would end the run.
func startHeldBack(ctx context.Context, s *step.Session) error {
	if !s.Common.Resume || s.Held == nil || s.Order.Named() {
		return nil
	}
	u, err := s.Workload.List(ctx)
	if err != nil || len(plan.HeldBack(s.Network, u)) == 0 {
		return err
	}
	return workload.StartHeldBack(ctx, s.Clients, u, s.Change())
}
