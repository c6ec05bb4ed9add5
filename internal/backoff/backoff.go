// Package backoff runs the retries of go-retry with a time limit, repeatable jitter, and an error that has the right exit code.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/sethvargo/go-retry"
)

// Within waits as next does, and stops once limit has passed since this call. Unlike a context with a timeout, it lets
// a running attempt finish, makes a last attempt at the limit, and leaves that attempt's error as the result.
func Within(limit time.Duration, next retry.Backoff) retry.Backoff {
	deadline := time.Now().Add(limit)
	return func(attempt uint64) (time.Duration, bool) {
		remaining := time.Until(deadline)
		if remaining <= 0 {
			return 0, true
		}
		wait, stop := next(attempt)
		return min(wait, remaining), stop
	}
}

// Jittered varies each wait of next by up to percent percent. The simulator's stored histories replay only with these
// very delays, which retry.WithJitterPercent does not keep from release to release.
func Jittered(percent int64, next retry.Backoff) retry.Backoff {
	return func(attempt uint64) (time.Duration, bool) {
		wait, stop := next(attempt)
		return time.Duration(float64(wait) * (1 - float64(rand.Int64N(2*percent)-percent)/100)), stop
	}
}

// RetryValue is retry.DoValue, except that it returns only the context's cause if the context ends between attempts.
// retry.DoValue adds the last attempt's error, so an interrupted wait or a lost lock would look like that failure.
func RetryValue[T any](ctx context.Context, next retry.Backoff, attempt retry.RetryFuncValue[T]) (T, error) {
	waiting := true
	value, err := retry.DoValue(ctx, func(retries uint64) (time.Duration, bool) {
		wait, stop := next(retries)
		waiting = !stop
		return wait, stop
	}, func(ctx context.Context) (T, error) {
		waiting = false
		return attempt(ctx)
	})
	if waiting {
		return value, context.Cause(ctx)
	}
	return value, err
}

// Retry is RetryValue for an attempt without a result.
func Retry(ctx context.Context, next retry.Backoff, attempt retry.RetryFunc) error {
	_, err := RetryValue(ctx, next, func(ctx context.Context) (struct{}, error) { return struct{}{}, attempt(ctx) })
	return err
}
