package step

import (
	"context"
	"errors"
	"time"
)

// releaseTimeout bounds the release of the lock after the context has ended.
const releaseTimeout = 20 * time.Second

// WithLock acquires the lock, reads the network again, does some work, and releases the lock. It records no
// operation, so reconcile still continues one that was interrupted earlier.
func (s *Session) WithLock(ctx context.Context, wait time.Duration, work func(context.Context) error) error {
	l, err := s.Lock(s.Network)
	if err != nil {
		return err
	}
	held, err := l.Acquire(ctx, wait)
	if err != nil {
		return err
	}
	s.Held = held
	locked, stopRenewing := held.Keep(ctx)
	err = s.Read(locked)
	if err == nil {
		err = work(locked)
	}
	if cause := context.Cause(locked); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause // such as the loss of the lock
	}
	stopRenewing()
	s.Held, err = nil, held.Attribute(ctx, err)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := held.Release(ctx); err != nil { // the lock expires
		s.Log.Warn("cannot release the lock", "error", err)
	}
	return err
}
