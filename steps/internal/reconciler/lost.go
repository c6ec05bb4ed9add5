package reconciler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A pod on a lost Kubernetes node never ends, and neither does its Workflow or Job. Only the lock
// shows that such a run has stopped working.

// stoppedRenewing reports whether the lock holder's run still exists, but seems to have stopped renewing the lock.
func stoppedRenewing(s *step.Session, state lock.Standing) bool {
	return state.Overdue(s.Now()) && !control.Disabled("expire-silent-run")
}

// releaseExpired frees the lock unless its holder renews it within the TTL, and returns its state afterwards.
func releaseExpired(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, state lock.Standing) (lock.Standing, error) {
	l, err := s.Lock(n)
	if err != nil {
		return state, err
	}
	expired, err := l.AwaitExpiry(ctx)
	if err != nil {
		return state, err
	}
	if expired {
		freed, err := acquireAndRelease(ctx, s, l, lateRenewal)
		if err != nil {
			return state, err
		}
		if freed {
			if err := s.Read(ctx); err != nil {
				return state, err
			}
			h := state.Info.Holder
			s.Event(ctx, network.Warning, "LockExpired", fmt.Sprintf("%s %s on Kubernetes node %s did not renew the lock for %s, and is fenced", h.Run.Kind, h.Run.Name, h.Host, state.Info.TTL))
		}
	}
	return readLock(ctx, s, n)
}

// The reasons for which reconcile stops following a repair that has not ended.
var (
	errNotStarted = errors.New("has not acquired the lock")
	errNoProgress = errors.New("has stopped using the lock")
)

const (
	// minIdle is the least time that a repair's pod gets to start or to end.
	minIdle = 2 * time.Minute
	// minSilence gives a failed run time to record its failure, during which it does not renew the lock.
	minSilence = 20 * time.Second
)

// follow waits for a repair's workflow for as long as the lock shows that it is active. token is the lock's fencing
// token at the time when the repair was planned.
func follow(ctx context.Context, s *step.Session, runner runs.Runner, run runs.Run, token int64, w runs.Watch) (runs.Outcome, error) {
	l, err := s.LockView(s.Network)
	if err != nil {
		return runs.Outcome{}, err
	}
	ttl := time.Duration(s.Network.Spec.Lock.TTLSeconds) * time.Second
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() { stop(awaitStall(ctx, l.Look, token, ttl)) }()
	end, err := runner.Follow(ctx, run, w)
	if cause := context.Cause(ctx); err != nil && (errors.Is(cause, errNotStarted) || errors.Is(cause, errNoProgress)) {
		return end, fmt.Errorf("%s %w", run, cause)
	}
	return end, err
}

// awaitStall returns why a repair seems lost, or nil when ctx ends.
func awaitStall(ctx context.Context, readState func(context.Context) (lock.Standing, error), token int64, ttl time.Duration) error {
	for active := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(ttl/6, time.Second)):
		}
		switch state, err := readState(ctx); {
		case err != nil: // the next poll checks again
		case state.Overdue(time.Now()):
			if time.Since(active) > minSilence {
				return errNoProgress
			}
		case state.Busy():
			active = time.Now()
		case time.Since(active) < max(ttl, minIdle):
		case state.Info.Token <= token:
			return errNotStarted
		default:
			return errNoProgress
		}
	}
}
