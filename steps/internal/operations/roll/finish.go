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

// FinishRestart completes the restarts that an interrupted run has recorded in the status: it waits for the validators
// to sign, or rolls them back. If that run has not deleted a pod yet, the pod's restart is cancelled, because the
// quorum check that allowed it is out of date.
func FinishRestart(ctx context.Context, _ *step.Session, runner *restart.Runner, batch roster.Ordinals, units *workload.Units) error {
	var started roster.Ordinals
	// The interrupted run may have left the update strategy OnDelete. Any pod that was evicted since then has the new
	// template too, so it is verified together with the batch.
	if runner.Last != nil {
		var err error
		if started, err = runner.ExtendTrial(ctx, runner.Last, batch); err != nil {
			return err
		}
	}
	for _, ordinal := range batch {
		switch record := runner.Pending(ordinal); {
		case !gate.Untouched(units.Each[ordinal], record):
			started = started.And(roster.Ordinals{ordinal})
		case transition.Of(record).Trial:
			if err := runner.Drop(ctx, ordinal); err != nil {
				return err
			}
		}
	}
	if len(started) == 0 {
		return nil
	}
	return runner.Conclude(ctx, started, nil)
}

// FinishRollback continues the rollbacks of an earlier run.
func FinishRollback(ctx context.Context, _ *step.Session, runner *restart.Runner, batch roster.Ordinals, units *workload.Units) error {
	return runner.RollBack(ctx, units, batch, errors.New("an earlier run found that the new pod did not sign"))
}

// startBlockedPods creates the pods that a StatefulSet with the policy OrderedReady does not recreate while a pod with
// a lower ordinal is unready. It acts only in a run that the periodic reconciliation has started. It must be that run's
// first action, because a restart that cannot continue would end the run.
func startHeldBack(ctx context.Context, session *step.Session) error {
	if !session.Common.Resume || session.Held == nil || session.Order.Named() {
		return nil
	}
	units, err := session.Workload.List(ctx)
	if err != nil || len(plan.HeldBack(session.Network, units)) == 0 {
		return err
	}
	return workload.StartHeldBack(ctx, session.Clients, units, session.Change())
}
