package reconcile

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func busy(who string) Outcome {
	return Outcome{Ending: Busy, Message: "nothing done: a run is in progress: " + who}
}

// lockStanding looks at the lock as somebody who never holds it.
func lockStanding(ctx context.Context, s *step.Session) (lock.Standing, error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return lock.Standing{}, err
	}
	l, err := s.LockView(n)
	if err != nil {
		return lock.Standing{}, err
	}
	return l.Look(ctx)
}

// lateRenewal is how long beyond the TTL a holder's silence is watched.
const lateRenewal = 5 * time.Second

// releaseAbandoned frees a lock that nobody else would: the holding of a run that can't be
// looked up, once it was silent for its TTL, or one that a repair of this very process
// could not release.
func releaseAbandoned(ctx context.Context, s *step.Session, is lock.Standing) (lock.Standing, error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return is, err
	}
	l, err := s.Lock(n)
	if err != nil {
		return is, err
	}
	held, err := l.Acquire(ctx, is.Info.TTL+lateRenewal)
	if fault.Is(err, fault.LockBusy) {
		return is, nil // it lives
	}
	if err != nil {
		return is, err
	}
	if err := held.Release(ctx); err != nil {
		return is, err
	}
	return lockStanding(ctx, s)
}
