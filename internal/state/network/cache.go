package network

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// A network that spans several Kubernetes clusters (its member clusters) has a copy of the ValidatorNetwork in each.
// This file caches the copies, to save a read from all clusters before each status write. A patch requires the cached
// resourceVersion, so an outdated cache causes a conflict and a fresh read.

// cacheTTL is how long the cache may replace the read before a write. It is short, because that read has a second
// purpose: it fails if a majority of the clusters is unreachable, which keeps the process from writing to a minority.
const recallFor = 2 * kube.Straggle

// cachedCopies are the member clusters' latest responses.
type cachedCopies struct {
	own, listSource replica
	replicas        []replica
	at              time.Time
}

// ShareCacheWith makes this store use the cache of the store of an earlier step in the same process. If earlier is nil,
// the cache stays disabled.
func (s *Store) Continue(earlier *Store) {
	if earlier != nil && earlier.name == s.name {
		s.last, s.continues = earlier.last, true
	}
}

// GetCached is like Get, but may use the cache, and so may miss a change that has not reached this process's
// cluster. The caller must write the status next, and act only on the result of that write.
func (s *Store) Recall(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	if cached := s.recall(ctx); cached != nil {
		return cached.network, nil
	}
	return s.Get(ctx)
}

// cacheCopies caches the copies of a merged network if every member cluster has a copy, and all copies agree.
func (s *Store) remember(result *record) {
	agreeing := where(result.copies(), func(c *replica) bool { return result.lag(c) == "" })
	clusters := result.network.Spec.Clusters
	if clusters == nil || result.own.network == nil || result.unshared() {
		return
	}
	members := slices.Sorted(slices.Values(clusters.Names))
	if !slices.EqualFunc(agreeing, members, func(c *replica, name string) bool { return c.cluster == name }) {
		return
	}
	s.last.Store(&cachedCopies{own: result.own, listSource: result.listSource, replicas: slices.Clone(result.replicas), at: time.Now()})
}

func (s *Store) forget() { s.last.Store(nil) }

// readFromCache returns the network that results from the cached copies; nil if they have expired, or if this cluster's
// copy has changed since.
func (s *Store) recall(ctx context.Context) *record {
	cached := s.last.Load()
	if cached == nil || !s.continues || time.Since(cached.at) > recallFor {
		return nil
	}
	local := s.replica(ctx, s.cluster, s.clients)
	if local.err != nil || local.uid() != cached.own.uid() || local.network.ResourceVersion != cached.own.network.ResourceVersion {
		return nil
	}
	result := &record{own: local, listSource: cached.listSource, replicas: slices.Clone(cached.replicas)}
	if result.merge(s.upgrades) != nil {
		return nil
	}
	return result
}

// updateFromCache writes a status change based on the cached copies. If it sends nothing, it returns nil and no error.
// The caller must then read the network, because the cache cannot prove that there is nothing to write.
func (s *Store) updateRecalled(ctx context.Context, token int64, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	cached := s.recall(ctx)
	if cached == nil || highestToken(cached.network) > token {
		return nil, nil
	}
	changed := cached.network.DeepCopy()
	if !mutate(changed) {
		return nil, nil
	}
	written, err := s.write(ctx, cached, changed, statusOnly)
	if err != nil || s.last.Load() != nil {
		return written, err
	}
	// The write succeeded in a majority, but left the cache empty, so some copy did not accept it. That copy may have a
	// user's edit, which the caller must see.
	return s.readAndUpdate(ctx, token, statusOnly, func(*v1alpha1.ValidatorNetwork) bool { return false })
}
