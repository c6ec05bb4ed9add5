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
	Patience  readiness.Patience
	Finishers pending.Finishers
}

// FinishPending completes or rolls back the restarts and key changes (transitions) that earlier runs have left, and
// waits for their pending transactions. Without the lock it only refuses a transition that needs manual
// intervention. reverted is the error of a transition that was rolled back.
func FinishPending(ctx context.Context, s *step.Session, o Options) (reverted, err error) {
	if s.Held == nil {
		return nil, pending.RefuseStalled(ctx, s)
	}
	if err := staking.LearnOutcomes(ctx, s); err != nil {
		return nil, err
	}
	// The transitions come first, because their validators may be missing blocks.
	if reverted, err = o.Finishers.Finish(ctx, s, o.Patience); err != nil {
		return reverted, err
	}
	return reverted, staking.AwaitInFlightUnlessHalted(ctx, s)
}

// Resume only finishes the pending transitions.
func Resume(ctx context.Context, s *step.Session, o Options) (step.Result, error) {
	reverted, err := FinishPending(ctx, s, o)
	if err := cmp.Or(err, reverted); err != nil {
		return step.Result{}, err
	}
	return NothingToDo(ctx, s, "no transition is pending")
}
