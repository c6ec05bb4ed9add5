package laggard_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/state/laggard"
)

func TestALostClusterDelaysOneRequestAndCountsAgainWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set laggard.Set
		wait := func(need int, c time.Duration) time.Duration {
			defer time.Sleep(time.Minute) // virtual time, in which the abandoned request ends
			start := time.Now()
			laggard.Gather(t.Context(), &set, time.Minute, []string{"a", "b", "c"}, func(_ context.Context, cluster string) bool {
				time.Sleep(map[string]time.Duration{"c": c}[cluster])
				return true
			}, func(got []bool) <-chan time.Time {
				if len(got) < need {
					return nil
				}
				return time.After(kube.SlowClusterWait)
			})
			return time.Since(start)
		}
		require.Equal(t, kube.SlowClusterWait, wait(2, kube.RequestTimeout))
		require.Zero(t, wait(2, kube.RequestTimeout))
		require.Equal(t, kube.RequestTimeout, wait(3, kube.RequestTimeout), "a response that is required is awaited")
		require.Zero(t, wait(2, time.Millisecond))
		require.Equal(t, time.Millisecond, wait(2, time.Millisecond))
	})
}
