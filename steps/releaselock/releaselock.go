// Package releaselock is the step that releases the lock at the end of a run.
//
// If this run still holds the lock, the lock is free afterwards, and an operation without a
// recorded result is marked as failed. The step never changes a lock that another run holds, so
// it is safe as the exit handler of a run that never acquired the lock. Safety does not depend on
// this step: the next run takes over the lock of a run that has ended.
package releaselock

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config of the step.
type Config struct{ step.Common }

// Step is release-lock.
var Step = step.New("release-lock", "release the lock if this run still holds it", release, step.Cleanup, step.IdleInDryRun("no lock was acquired"))

func release(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	n, err := s.Store.Recall(ctx)
	if err != nil {
		return step.Result{}, err
	}
	l, err := s.Lock(n)
	if err != nil {
		return step.Result{}, err
	}
	held, err := l.Attach(ctx)
	if fault.Is(err, fault.LockLost) {
		return step.Result{Message: "this run does not hold the lock: " + step.Line(err)}, nil
	}
	if err != nil {
		return step.Result{}, err
	}
	if _, err := s.Store.UpdateStatus(ctx, held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		n.Status.LockHolder = ""
		network.Abandon(n, s.Common.RunUID, s.Now())
		return true
	}); err != nil {
		s.Log.Warn("failed to record the end of the run", "error", err)
	}
	if err := held.Release(ctx); err != nil {
		return step.Result{}, err
	}
	return step.Result{Message: fmt.Sprintf("lock released (token %d)", held.Token())}, nil
}
