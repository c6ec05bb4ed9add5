package reconciler

import (
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file frees the network's lock if its holder, a run (a Workflow, Job or Pod), has ended without releasing it.

func busyOutcome(holder string) Outcome {
	return Outcome{Ending: RunInProgress, Message: "nothing done: a run is in progress: " + holder}
}

// readLock reads the network's lock without acquiring it.
func readLock(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork) (lock.HolderState, error) {
	networkLock, err := s.NewReadOnlyLock(n)
	if err != nil {
		return lock.HolderState{}, err
	}
	return networkLock.InspectHolder(ctx)
}

// renewalTolerance is the time that a holder gets, in addition to the TTL, to renew the lock.
const renewalTolerance = 5 * time.Second

// isLockAbandoned reports whether the lock might be held by a dead run, and no other run would take it over. Suppose
// that the holder is known to have ended, but the status still shows its operation as running. The result is false,
// because a repair run will be started for that operation, and will take over the lock.
func isLockAbandoned(s *step.Session, n *v1alpha1.ValidatorNetwork, state lock.HolderState) bool {
	if state.IsBusy() {
		// A busy lock is suspect in two cases: its holder cannot be looked up, or the holder is this process itself,
		// whose repair has failed to release the lock.
		return !state.IsRunAlive || state.Info.Holder.Run.UID == s.Common.RunUID
	}
	op := n.Status.LastOperation
	// After a forced unlock or a failed write, only the status names a holder.
	hasHolder := state.Info.IsHeld || n.Status.LockHolder != ""
	return hasHolder && (op == nil || op.Phase != v1alpha1.OperationRunning) && !guardswitch.DisabledByTest("release-ended-run")
}

// releaseAbandoned acquires and releases the lock, and returns its state afterwards. If it is unknown whether the
// holder's run still exists, the function first waits for one TTL. A holder that renews the lock in that time keeps it.
func releaseAbandoned(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, state lock.HolderState) (lock.HolderState, error) {
	networkLock, err := s.NewLock(n)
	if err != nil {
		return state, err
	}
	var wait time.Duration
	if state.IsBusy() {
		wait = state.Info.TTL + renewalTolerance
	}
	if _, err := acquireAndRelease(ctx, s, networkLock, wait); err != nil {
		return state, err
	}
	return readLock(ctx, s, n)
}

// acquireAndRelease acquires and releases the lock. That raises the fencing token, so the previous holder can no longer
// write. The result is false if the lock stays busy.
func acquireAndRelease(ctx context.Context, s *step.Session, networkLock *lock.Lock, wait time.Duration) (bool, error) {
	hold, err := networkLock.Acquire(ctx, wait)
	if fault.HasCode(err, fault.LockBusy) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	_, err = s.Store.UpdateStatus(ctx, hold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		hadHolder := n.Status.LockHolder != ""
		n.Status.LockHolder = ""
		return hadHolder
	})
	return true, errors.Join(err, hold.Release(context.WithoutCancel(ctx)))
}
