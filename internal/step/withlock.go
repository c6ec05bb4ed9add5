package step

import (
	"context"
	"errors"
	"time"
)

// releaseTimeout bounds the release of the lock after the context has ended.
const releaseTimeout = 20 * time.Second

// WithLock acquires the network's lock, reads the network again, calls work, and releases the lock. It waits at most
// maxWait for the lock. It does not replace status.lastOperation, so reconcile still continues an operation that was
// interrupted earlier.
func (s *Session) WithLock(ctx context.Context, maxWait time.Duration, work func(context.Context) error) error {
	networkLock, err := s.NewLock(s.Network)
	if err != nil {
		return err
	}
	hold, err := networkLock.Acquire(ctx, maxWait)
	if err != nil {
		return err
	}
	s.LockHold = hold
	lockedCtx, stopRenewing := hold.KeepRenewed(ctx)
	err = s.ReadNetwork(lockedCtx)
	if err == nil {
		err = work(lockedCtx)
	}
	if cause := context.Cause(lockedCtx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause // such as the loss of the lock
	}
	stopRenewing()
	s.LockHold, err = nil, hold.ExplainError(ctx, err)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := hold.Release(ctx); err != nil { // the lock then expires after its TTL
		s.Log.Warn("cannot release the lock", "error", err)
	}
	return err
}
