package kube

import (
	"context"
	"errors"
	"time"

	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// A write is repeated immediately, and again after each pause. The pauses take 0.6 seconds in all, which is
// short against the lock's TTL and a jail deadline.
const (
	pauses     = 2
	firstPause = 200 * time.Millisecond
)

// BriefFailure reports whether a request has failed as it does when etcd elects a leader or one of
// several API servers restarts. It may have taken effect.
func BriefFailure(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) { // IsProbableEOF does not unwrap
		if apierrors.IsInternalError(err) || apierrors.IsServiceUnavailable(err) || utilnet.IsProbableEOF(err) {
			return true
		}
	}
	return false
}

// Repeat sends an idempotent write again after a BriefFailure, which client-go does only for reads. If no
// attempt succeeds, it returns the first error: a later one would hide that the outcome is unknown.
func Repeat(ctx context.Context, write func() error) error {
	first := write()
	if !BriefFailure(first) {
		return first
	}
	err := retry.Do(ctx, retry.WithMaxRetries(pauses, retry.NewExponential(firstPause)), func(context.Context) error {
		err := write()
		if BriefFailure(err) {
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil {
		return first
	}
	return nil
}
