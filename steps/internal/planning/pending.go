// Package planning has the parts that all planners share: reading the network's state, finishing the work of earlier
// runs, and printing and recording the plan.
package planning

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/pending"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Options are what every planner needs.
type Options struct {
	Timeouts  readiness.Timeouts
	Finishers pending.Finishers
}

// FinishPending completes or rolls back the restarts and key changes ("transitions") that interrupted runs have left,
// and waits for their pending transactions. If a transition had to be rolled back, rollbackErr says why it failed.
//
// A dry run does not hold the network's lock, and changes nothing. It only returns an error if a transition needs a
// user.
func FinishPending(ctx context.Context, session *step.Session, opts Options) (rollbackErr, err error) {
	if session.LockHold == nil {
		return nil, pending.CheckNoneStalled(ctx, session)
	}
	if err := staking.RemoveSettledTxs(ctx, session); err != nil {
		return nil, err
	}
	// The transitions come first, because their validators may be missing blocks.
	if rollbackErr, err = opts.Finishers.Finish(ctx, session, opts.Timeouts); err != nil {
		return rollbackErr, err
	}
	return rollbackErr, staking.AwaitInFlightUnlessHalted(ctx, session)
}

// FinishPendingOnly is the planning step of a run that only finishes the work of interrupted runs, and plans nothing
// new.
func FinishPendingOnly(ctx context.Context, session *step.Session, opts Options) (step.Result, error) {
	rollbackErr, err := FinishPending(ctx, session, opts)
	if err := cmp.Or(err, rollbackErr); err != nil {
		return step.Result{}, err
	}
	return RecordEmptyPlan(ctx, session, "no transition is pending")
}
