package lock

import (
	"context"
	"math/rand/v2"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/watch"
)

// waiter watches the lock to wake a waiting Acquire early. Correctness depends only on the polling in Acquire,
// so a watch may end or hang without harm.
type waiter struct {
	lock         *Lock
	cancel       context.CancelFunc
	ctx          context.Context
	watching     bool
	changed      chan struct{}
	lastLoggedAt time.Time
}

func (l *Lock) newWaiter(ctx context.Context) *waiter {
	ctx, cancel := context.WithCancel(ctx)
	return &waiter{lock: l, ctx: ctx, cancel: cancel, changed: make(chan struct{}, 1)}
}

func (w *waiter) stop() { w.cancel() }

// logHolder logs the holder at the first wait and then every waitLogInterval.
func (w *waiter) logHolder(info Info, waited, maxWait time.Duration) {
	now := w.lock.clock.Now()
	if !w.lastLoggedAt.IsZero() && now.Sub(w.lastLoggedAt) < waitLogInterval {
		return
	}
	w.lastLoggedAt = now
	w.lock.log.Info("waiting for the lock", "id", info.ID, "holder", describeHolder(info.Holder),
		"operation", info.Holder.Operation, "holderStep", info.Holder.Step,
		"since", formatTime(info.AcquiredAt), "renewed", formatTime(info.RenewedAt), "expiresIn", info.describeExpiry(),
		"waited", formatDuration(waited), "left", formatDuration(maxWait-waited))
}

// sleep waits until d has passed or ctx ends. If wakeOnChange is set, it also returns when the lock changes.
func (w *waiter) sleep(ctx context.Context, d time.Duration, wakeOnChange bool) error {
	if wakeOnChange && !w.watching {
		w.watching = true
		for _, m := range w.lock.members {
			go w.watch(m)
		}
	}
	timer := w.lock.clock.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C():
		return nil
	case <-w.changed:
		// All waiting runs get this event together, so add jitter.
		jitterTimer := w.lock.clock.NewTimer(rand.N(min(50*time.Millisecond, w.lock.ttl/50)))
		defer jitterTimer.Stop()
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-jitterTimer.C():
			return nil
		}
	}
}

// watch signals w.changed when one cluster's lock is released, taken over or deleted. Like any request, a watch ends
// after kube.RequestTimeout. A change between two watches is not missed, because each watch begins with an event for
// the object's current state.
func (w *waiter) watch(cluster *memberCluster) {
	token := int64(-1) // no event has been seen yet
	for w.ctx.Err() == nil {
		selector := fields.OneTermEqualSelector("metadata.name", w.lock.name).String()
		startedAt := w.lock.clock.Now()
		stream, err := cluster.objects.Watch(w.ctx, metav1.ListOptions{FieldSelector: selector})
		if err == nil {
			token = w.readEvents(stream, token)
		}
		// Back off after a watch that failed or ended early, to spare an overloaded API server.
		pause := w.lock.pollInterval()
		if err == nil && w.lock.clock.Since(startedAt) > time.Second {
			pause = jitter(10 * time.Millisecond)
		}
		timer := w.lock.clock.NewTimer(pause)
		select {
		case <-w.ctx.Done():
		case <-timer.C():
		}
		timer.Stop()
	}
}

// readEvents reads events until the watch ends, and signals every change other than a renewal. A new holder is
// recognized by a new fencing token. lastToken is the token in the last event of the previous watch, or negative if
// there was no event. The result is the value of lastToken for the next watch.
func (w *waiter) readEvents(stream watch.Interface, lastToken int64) int64 {
	defer stream.Stop()
	for {
		select {
		case <-w.ctx.Done():
			return lastToken
		case event, open := <-stream.ResultChan():
			if !open || event.Type == watch.Error {
				return lastToken
			}
			object, ok := event.Object.(*unstructured.Unstructured)
			if !ok {
				continue
			}
			currentToken, _, _ := unstructured.NestedInt64(object.Object, "spec", "token")
			_, hasHolder, _ := unstructured.NestedMap(object.Object, "spec", "holder")
			sameHolder := lastToken < 0 || currentToken == lastToken
			renewed := event.Type != watch.Deleted && hasHolder && sameHolder
			lastToken = currentToken
			if renewed {
				continue
			}
			select {
			case w.changed <- struct{}{}:
			default: // a signal is already pending
			}
		}
	}
}
