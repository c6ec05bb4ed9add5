package lock

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file detects a lock holder that has stopped renewing the lock although its Workflow, Job or Pod still exists,
// for example because its Kubernetes node was lost.

// IsRenewalOverdue reports whether the holder seems to have missed a renewal, which is due after a third of the TTL.
// The limit is two fifths of the TTL, to allow for a short delay. The result is only an indication, because it compares
// the clocks of two hosts. Call AwaitExpiry to be sure.
func (s HolderState) IsRenewalOverdue(now time.Time) bool {
	renewedAt := s.Info.RenewedAt
	return s.IsBusy() && (renewedAt == nil || now.Sub(renewedAt.Time).Abs() > s.Info.TTL*2/5)
}

// AwaitExpiry waits until the current holder has not renewed the lock for a full TTL. Acquire on the same Lock
// then takes it over. AwaitExpiry returns false as soon as the holder renews, releases or terminates.
func (l *Lock) AwaitExpiry(ctx context.Context) (expired bool, err error) {
	lockWaiter := l.newWaiter(ctx)
	defer lockWaiter.stop()
	initial, err := l.InspectHolder(ctx)
	if err != nil {
		return false, err
	}
	lastResponseAt := l.clock.Now()
	for latest := initial; ; latest, err = l.InspectHolder(ctx) {
		switch info := latest.Info; {
		// Tolerate transient errors for up to one TTL. Giving up would waste the time waited so far, because the next call
		// would have to wait for a full TTL again. If the holder renews the lock during the errors, the next successful
		// read shows that.
		case fault.HasCode(err, fault.Transient) && l.clock.Since(lastResponseAt) < initial.Info.TTL:
		case err != nil:
			return false, err
		case !latest.IsBusy() || info.Token != initial.Info.Token || !info.RenewedAt.Equal(initial.Info.RenewedAt):
			return false, nil
		case info.UnrenewedFor >= info.TTL:
			return true, nil
		default:
			lastResponseAt = l.clock.Now()
			lockWaiter.logHolder(info, info.UnrenewedFor, info.TTL)
		}
		const wakeOnChange = false
		if err := lockWaiter.sleep(ctx, l.pollInterval(), wakeOnChange); err != nil {
			return false, l.interruptedError(&initial.Info, err)
		}
	}
}
