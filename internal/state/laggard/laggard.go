// Package laggard tracks the member clusters that did not respond in time. An unreachable cluster then delays
// only the first request for the lock or the ValidatorNetwork, not every request. It never affects what counts
// as a majority.
package laggard

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Set is the member clusters that are still queried, but not waited for. The zero value is empty.
type Set struct{ late sync.Map }

// Has reports whether a cluster was late, and has not responded in time since.
func (s *Set) Has(cluster string) bool {
	_, late := s.late.Load(cluster)
	return late
}

// Gather calls ask for all clusters concurrently, like kube.Gather. Once the responses suffice, enough returns
// a grace period for the rest. Gather skips that period if only clusters in s are pending, and updates s.
func Gather[T any](ctx context.Context, s *Set, limit time.Duration, clusters []string, ask func(context.Context, string) T, enough func([]T) <-chan time.Time) (got []T) {
	type answer struct {
		cluster string
		value   T
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	open := slices.Clone(clusters)
	kube.Gather(waiting, limit, clusters, func(ctx context.Context, cluster string) answer {
		start := time.Now()
		value := ask(ctx, cluster)
		if time.Since(start) < kube.Straggle {
			s.late.Delete(cluster)
		}
		return answer{cluster, value}
	}, func(answers []answer) <-chan time.Time {
		last := answers[len(answers)-1]
		got = append(got, last.value)
		open = slices.DeleteFunc(open, func(cluster string) bool { return cluster == last.cluster })
		grace := enough(got)
		if grace != nil && !slices.ContainsFunc(open, func(cluster string) bool { return !s.Has(cluster) }) {
			stop()
		}
		return grace
	})
	if waiting.Err() == nil {
		for _, cluster := range open {
			s.late.Store(cluster, true)
		}
	}
	return got
}
