package reconciler

import (
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func busy(who string) Outcome {
	return Outcome{Ending: Busy, Message: "nothing done: a run is in progress: " + who}
}

// lockStanding reads the network's lock without acquiring it.
func lockStanding(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork) (lock.Standing, error) {
	l, err := s.LockView(n)
	if err != nil {
		return lock.Standing{}, err
	}
	return l.Look(ctx)
}

// lateRenewal is how long beyond the TTL reconcile waits for a holder to renew the lock.
const lateRenewal = 5 * time.Second

// abandoned reports whether the lock may have a holder that no other run would replace. The repair
// of an operation that is still recorded as running takes over the lock by itself.
func abandoned(s *step.Session, n *v1alpha1.ValidatorNetwork, is lock.Standing) bool {
	if is.Busy() {
		// The holder cannot be looked up, or a repair in this process failed to release the lock.
		return !is.Alive || is.Info.Holder.Run.UID == s.Common.RunUID
	}
	op := n.Status.LastOperation
	// After a forced unlock or a failed write, only the status names a holder.
	named := is.Info.Held || n.Status.LockHolder != ""
	return named && (op == nil || op.Phase != v1alpha1.OperationRunning) && !control.Disabled("release-ended-run")
}

// releaseAbandoned acquires and releases the lock, and returns its state afterwards. A holder that
// cannot be looked up keeps the lock if it renews it within the TTL.
func releaseAbandoned(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, is lock.Standing) (lock.Standing, error) {
	l, err := s.Lock(n)
	if err != nil {
		return is, err
	}
	var wait time.Duration
	if is.Busy() {
		wait = is.Info.TTL + lateRenewal
	}
	if _, err := free(ctx, s, l, wait); err != nil {
		return is, err
	}
	return lockStanding(ctx, s, n)
}

// free acquires and releases the lock, which fences its holder. It returns false if the lock stays busy.
func free(ctx context.Context, s *step.Session, l *lock.Lock, wait time.Duration) (bool, error) {
	held, err := l.Acquire(ctx, wait)
	if fault.Is(err, fault.LockBusy) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	_, err = s.Store.UpdateStatus(ctx, held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		named := n.Status.LockHolder != ""
		n.Status.LockHolder = ""
		return named
	})
	return true, errors.Join(err, held.Release(context.WithoutCancel(ctx)))
}
