package lock

import (
	"context"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"time"
)

// Overdue reports whether the holder seems to have missed a renewal, which is due after a third of
// the TTL. It compares the clocks of two hosts, so it is only a reason to call AwaitExpiry.
func (s Standing) Overdue(now time.Time) bool {
	at := s.Info.RenewedAt
	return s.Busy() && (at == nil || now.Sub(at.Time).Abs() > s.Info.TTL*2/5)
}

// AwaitExpiry waits until the current holder has not renewed the lock for a full TTL. Acquire on the same Lock
// then takes it over. AwaitExpiry returns false as soon as the holder renews, releases or terminates.
func (l *Lock) AwaitExpiry(ctx context.Context) (expired bool, err error) {
	w := l.newWaiter(ctx)
	defer w.stop()
	first, err := l.Look(ctx)
	if err != nil {
		return false, err
	}
	answered := l.clock.Now()
	for now := first; ; now, err = l.Look(ctx) {
		switch i := now.Info; {
		// Tolerate transient errors: a new wait would restart the TTL, and the next response reveals any
		// renewal.
		case fault.Is(err, fault.Transient) && l.clock.Since(answered) < first.Info.TTL:
		case err != nil:
			return false, err
		case !now.Busy() || i.Token != first.Info.Token || !i.RenewedAt.Equal(first.Info.RenewedAt):
			return false, nil
		case i.Silent >= i.TTL:
			return true, nil
		default:
			answered = l.clock.Now()
			w.report(i, i.Silent, i.TTL)
		}
		if err := w.sleep(ctx, l.poll(), false); err != nil {
			return false, l.interrupted(&first.Info, err)
		}
	}
}
