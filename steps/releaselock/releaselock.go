// Package releaselock is the step that releases the lock at the end of a run.
//
// If this run still holds the lock, the lock is free afterwards, and an operation without a
// recorded result is marked as failed. The step never changes a lock that another run holds.
// Safety does not depend on this step: the next run takes over the lock of a run that has ended.
package releaselock

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct{ step.Common }

// Step is the release-lock command.
var Step = step.New("release-lock", "release the lock if this run still holds it", release, step.IgnoreUnknownInputs, step.SkipInDryRun("no lock was acquired"))

func release(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	vnet, err := s.Store.GetCached(ctx)
	if err != nil {
		return step.Result{}, err
	}
	networkLock, err := s.NewLock(vnet)
	if err != nil {
		return step.Result{}, err
	}
	heldLock, err := networkLock.Attach(ctx)
	if fault.HasCode(err, fault.LockLost) {
		return step.Result{Message: "this run does not hold the lock: " + step.ErrorLine(err)}, nil
	}
	if err != nil {
		return step.Result{}, err
	}
	// Clear the lock holder in the status, and mark this run's operation as failed unless it already has a result.
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	if _, err := s.Store.UpdateStatus(ctx, heldLock.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		vnet.Status.LockHolder = ""
		network.MarkRunDied(vnet, s.Common.RunUID, s.Now())
		return true
	}); err != nil {
		s.Log.Warn("failed to record the end of the run", "error", err)
	}
	if err := heldLock.Release(ctx); err != nil {
		return step.Result{}, err
	}
	return step.Result{Message: fmt.Sprintf("lock released (token %d)", heldLock.Token())}, nil
}
