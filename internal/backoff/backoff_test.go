package backoff

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sethvargo/go-retry"
	"github.com/stretchr/testify/require"
)

func TestTheLastAttemptIsAtTheLimitAndItsErrorIsTheResult(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start, notReady := time.Now(), errors.New("not ready")
		var attempts []time.Duration
		err := Retry(t.Context(), Within(5*time.Second, retry.NewConstant(2*time.Second)), func(context.Context) error {
			attempts = append(attempts, time.Since(start))
			return retry.RetryableError(notReady)
		})
		require.Same(t, notReady, err)
		require.Equal(t, []time.Duration{0, 2 * time.Second, 4 * time.Second, 5 * time.Second}, attempts)
	})
}

func TestAContextThatEndsBetweenAttemptsIsTheOnlyCause(t *testing.T) {
	t.Parallel()
	lockLost, refused := errors.New("lock lost"), errors.New("refused")
	for result, want := range map[error]error{retry.RetryableError(refused): lockLost, refused: refused, nil: nil} {
		ctx, cancel := context.WithCancelCause(t.Context())
		err := Retry(ctx, retry.NewConstant(time.Hour), func(context.Context) error {
			cancel(lockLost)
			return result
		})
		require.Equal(t, want, err)
	}
}

func TestJitterVariesAWaitWithinItsBounds(t *testing.T) {
	t.Parallel()
	jittered, seen := Jittered(10, retry.NewConstant(time.Second)), map[time.Duration]bool{}
	for range 1000 {
		wait, stop := jittered(0)
		require.False(t, stop)
		require.InDelta(t, time.Second, wait, float64(101*time.Millisecond))
		seen[wait] = true
	}
	require.Greater(t, len(seen), 1)
}
