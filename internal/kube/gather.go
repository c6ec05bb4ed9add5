package kube

import (
	"context"
	"time"
)

// Majority returns the smallest majority of n member clusters. For two clusters, that is both.
func Majority(n int) int { return n/2 + 1 }

// Straggle is how long a caller waits for the remaining clusters once a majority has responded.
const Straggle = time.Second

// Gather calls query for all clusters concurrently, and returns the results in the order of their arrival. After each
// result it calls enough, which returns nil to keep waiting, or a channel that ends the wait when it fires. The wait
// also ends with ctx.
//
// Calls that are still running are omitted from the result, but continue for up to limit. Otherwise a cluster that has
// to catch up would be interrupted every time by the faster clusters.
func Gather[C, T any](
	ctx context.Context, limit time.Duration, clusters []C, query func(context.Context, C) T, enough func([]T) <-chan time.Time,
) []T {
	answers := make(chan T, len(clusters))
	for _, c := range clusters {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
			defer cancel()
			answers <- query(ctx, c)
		}()
	}
	var received []T
	var stop <-chan time.Time
	for len(received) < len(clusters) {
		select {
		case a := <-answers:
			received = append(received, a)
			if c := enough(received); c != nil && stop == nil {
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
