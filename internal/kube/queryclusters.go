package kube

import (
	"context"
	"time"
)

// Majority returns the smallest number that is more than half of n Kubernetes clusters. Majority(2) is 2.
func Majority(n int) int { return n/2 + 1 }

// SlowClusterWait is how long a caller waits for the remaining clusters once a majority has responded.
const SlowClusterWait = time.Second

// QueryClusters calls query for all clusters concurrently, and returns the results in the order of their arrival.
//
// After each result, it passes the results so far to stopSignal. That function returns nil to keep waiting for all
// clusters, or a timer channel after which the remaining clusters are no longer awaited. The wait also ends with ctx.
//
// A query that is still running then is omitted from the results, but it is not canceled until queryTimeout has passed.
// Otherwise a slow cluster that has to catch up would be interrupted every time by the faster clusters.
func QueryClusters[C, T any](
	ctx context.Context, queryTimeout time.Duration, clusters []C, query func(context.Context, C) T, stopSignal func([]T) <-chan time.Time,
) []T {
	results := make(chan T, len(clusters))
	for _, c := range clusters {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
			defer cancel()
			results <- query(ctx, c)
		}()
	}
	var received []T
	var stop <-chan time.Time
	for len(received) < len(clusters) {
		select {
		case result := <-results:
			received = append(received, result)
			if c := stopSignal(received); c != nil && stop == nil {
				stop = c
			}
		case <-stop:
			return received
		case <-ctx.Done():
			return received
		}
	}
	return received
}
