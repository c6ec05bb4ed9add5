package kube_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

func TestAMajorityIsMoreThanHalf(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 7: 4} {
		require.Equal(t, want, kube.Majority(n), "of %d", n)
	}
}

func TestGatherWaitsForEnoughAndNoLonger(t *testing.T) {
	t.Parallel()
	never := func([]int) <-chan time.Time { return nil }
	echo := func(_ context.Context, i int) int { return i }
	require.ElementsMatch(t, []int{1, 2, 3}, kube.QueryClusters(t.Context(), time.Minute, []int{1, 2, 3}, echo, never))
	require.Empty(t, kube.QueryClusters(t.Context(), time.Minute, nil, echo, never))

	hang := make(chan struct{})
	defer close(hang)
	slow := func(_ context.Context, i int) int {
		if i == 3 {
			<-hang
		}
		return i
	}
	got := kube.QueryClusters(t.Context(), time.Minute, []int{1, 2, 3}, slow, func(got []int) <-chan time.Time {
		if len(got) < 2 {
			return nil
		}
		return time.After(0)
	})
	require.ElementsMatch(t, []int{1, 2}, got, "the third is not waited for")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NotContains(t, kube.QueryClusters(ctx, time.Minute, []int{3}, slow, never), 3, "the caller's context ends the wait")
}
