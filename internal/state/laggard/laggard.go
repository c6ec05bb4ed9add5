// Package laggard remembers which of a network's Kubernetes clusters did not respond in time. The lock and the
// ValidatorNetwork are read from a majority of the clusters, and the remaining clusters get a short grace period. With
// this package, an unreachable cluster costs that grace period only once, and not in every request. What counts as a
// majority is not affected.
package laggard

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Set contains the slow clusters, which are still queried, but not waited for. The zero value is empty.
type Set struct{ slowClusters sync.Map }

// Has reports whether a cluster was late, and has not responded in time since.
func (s *Set) Has(cluster string) bool {
	_, late := s.slowClusters.Load(cluster)
	return late
}

// Gather calls query for all clusters concurrently, like kube.QueryClusters, and returns the results. After each result it
// calls gracePeriod, which returns nil while more results are needed, and otherwise a timer that limits the wait for
// the rest. Gather does not wait for that timer if only clusters in slow are pending. It adds the clusters that miss
// the timer to slow, and removes those that respond quickly.
func Gather[T any](
	ctx context.Context, slow *Set, timeout time.Duration, clusters []string,
	query func(context.Context, string) T, gracePeriod func([]T) <-chan time.Time,
) (results []T) {
	type answer struct {
		cluster string
		value   T
	}
	gatherCtx, stop := context.WithCancel(ctx)
	defer stop()
	pending := slices.Clone(clusters)
	kube.QueryClusters(gatherCtx, timeout, clusters, func(ctx context.Context, cluster string) answer {
		start := time.Now()
		value := query(ctx, cluster)
		if time.Since(start) < kube.SlowClusterWait {
			slow.slowClusters.Delete(cluster)
		}
		return answer{cluster, value}
	}, func(answers []answer) <-chan time.Time {
		last := answers[len(answers)-1]
		results = append(results, last.value)
		pending = slices.DeleteFunc(pending, func(cluster string) bool { return cluster == last.cluster })
		grace := gracePeriod(results)
		if grace != nil && !slices.ContainsFunc(pending, func(cluster string) bool { return !slow.Has(cluster) }) {
			stop()
		}
		return grace
	})
	if gatherCtx.Err() == nil {
		for _, cluster := range pending {
			slow.slowClusters.Store(cluster, true)
		}
	}
	return results
}
