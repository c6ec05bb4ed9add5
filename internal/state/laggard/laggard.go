// Package laggard remembers which member clusters did not respond in time, so that a lost cluster
// delays one request of the lock or the store instead of all. It never affects what counts as a majority.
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

// Has reports whether a cluster has missed a response, and has given none in time since.
func (s *Set) Has(cluster string) bool {
	_, late := s.late.Load(cluster)
	return late
}

// Gather is kube.Gather that does not spend the grace period from enough on the set's clusters.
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
