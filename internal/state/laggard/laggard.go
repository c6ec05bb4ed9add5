// Package laggard remembers which of a network's Kubernetes clusters did not respond in time. The lock and the
// ValidatorNetwork are read from a majority of the clusters, and the remaining clusters get a short grace period.
// Because a late cluster is remembered, only the first request waits that long for it. What counts as a majority is not
// affected.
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

// Gather calls query for all clusters concurrently, like kube.QueryClusters, and returns the results.
//
// After each result, it calls gracePeriod with the results so far. gracePeriod returns nil while more results are
// needed. Once there are enough, it returns a timer that limits the wait for the remaining clusters. If all remaining
// clusters are already in slow, Gather does not wait for them at all.
//
// Gather adds a cluster to slow if it has not responded when the timer fires, and removes a cluster that responds
// quickly.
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
		isResponsive := func(cluster string) bool { return !slow.Has(cluster) }
		if grace != nil && !slices.ContainsFunc(pending, isResponsive) {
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
