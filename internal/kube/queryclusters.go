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
// After each result, QueryClusters passes the results so far to stopSignal. stopSignal returns nil to keep waiting, or
// a timer's channel. QueryClusters returns early when the first such timer fires, or when ctx is done.
//
// After an early return, the unfinished queries are missing from the results, but they continue until queryTimeout has
// passed. They are not canceled, because a query may also write to its cluster, to bring an outdated copy of an object
// up to date. Suppose that one cluster always responds last. If every early return canceled its query, the copy in that
// cluster would never be updated.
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
