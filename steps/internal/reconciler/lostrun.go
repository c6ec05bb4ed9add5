package reconciler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A pod on a lost Kubernetes node never ends, and neither does its Workflow or Job. The only sign that such a run has
// stopped working is that it no longer renews the network's lock. This file detects that, both for any lock holder and
// for the Workflow of a repair that the periodic reconciliation has started and is waiting for.

// hasStoppedRenewing reports whether the lock holder's run still exists, but seems to have stopped renewing the lock.
func hasStoppedRenewing(s *step.Session, state lock.HolderState) bool {
	return state.IsRenewalOverdue(s.Now()) && !guardswitch.DisabledByTest("expire-silent-run")
}

// releaseExpired frees the lock unless its holder renews it within the TTL, and returns its state afterwards.
func releaseExpired(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork, state lock.HolderState) (lock.HolderState, error) {
	networkLock, err := s.NewLock(n)
	if err != nil {
		return state, err
	}
	expired, err := networkLock.AwaitExpiry(ctx)
	if err != nil {
		return state, err
	}
	if expired {
		freed, err := acquireAndRelease(ctx, s, networkLock, renewalTolerance)
		if err != nil {
			return state, err
		}
		if freed {
			if err := s.ReadNetwork(ctx); err != nil {
				return state, err
			}
			holder := state.Info.Holder
			s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventLockExpired, fmt.Sprintf("%s %s on Kubernetes node %s did not renew the lock for %s, and is fenced",
				holder.Run.Kind, holder.Run.Name, holder.Host, state.Info.TTL))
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
	// minPodStartOrExitTime is the minimum time that a repair's pod gets to start before it takes the lock, or to exit
	// after it has released the lock.
	minPodStartOrExitTime = 2 * time.Minute
	// minTimeWithoutRenewal is how long a renewal must be overdue before the repair counts as lost. It gives a failed
	// run time to record its failure, during which it does not renew the lock.
	minTimeWithoutRenewal = 20 * time.Second
)

// followRepair waits for a repair's workflow for as long as the lock shows that it is active. plannedToken is the
// lock's fencing token at the time when the repair was planned.
func followRepair(
	ctx context.Context, s *step.Session, runner runs.Runner, run runs.Run, plannedToken int64, callbacks runs.FollowOptions,
) (runs.Outcome, error) {
	networkLock, err := s.NewReadOnlyLock(s.Network)
	if err != nil {
		return runs.Outcome{}, err
	}
	ttl := time.Duration(s.Network.Spec.Lock.TTLSeconds) * time.Second
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() { stop(awaitLostRepair(ctx, networkLock.InspectHolder, plannedToken, ttl)) }()
	waitsFor := "Argo reports no cause"
	callbacks.OnWaiting = func(reason string) { waitsFor = reason }
	outcome, err := runner.Follow(ctx, run, callbacks)
	switch cause := context.Cause(ctx); {
	case err != nil && errors.Is(cause, errNotStarted):
		return outcome, fault.New(fault.TimedOut, "%s %w", run, cause).Because("%s", waitsFor).WithAdvice("%s", run.InspectCommand())
	case err != nil && errors.Is(cause, errNoProgress):
		return outcome, fmt.Errorf("%s %w", run, cause)
	}
	return outcome, err
}

// awaitLostRepair returns why a repair seems lost, or nil when ctx ends.
func awaitLostRepair(ctx context.Context, readState func(context.Context) (lock.HolderState, error), plannedToken int64, ttl time.Duration) error {
	for lastActiveAt := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(ttl/6, time.Second)):
		}
		switch state, err := readState(ctx); {
		case err != nil: // the next poll checks again
		case state.IsRenewalOverdue(time.Now()):
			if time.Since(lastActiveAt) > minTimeWithoutRenewal {
				return errNoProgress
			}
		case state.IsBusy():
			lastActiveAt = time.Now()
		case time.Since(lastActiveAt) < max(ttl, minPodStartOrExitTime):
		case state.Info.Token <= plannedToken:
			return errNotStarted
		default:
			return errNoProgress
		}
	}
}
