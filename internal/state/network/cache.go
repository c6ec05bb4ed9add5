package network

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// A network that spans several Kubernetes clusters (its member clusters) has a copy of the ValidatorNetwork in each.
// This file caches the copies, to save a read from all clusters before each status write. Each patch has the cached
// resourceVersion as a precondition, so an outdated cache causes a conflict and a fresh read.

// cacheTTL is how long the cached copies can replace the read that precedes a write. That read also checks that a
// majority of the clusters is reachable. A process that uses the cache skips this check, and could write to only a
// minority. A short cacheTTL limits that risk.
const cacheTTL = 2 * kube.SlowClusterWait

// cachedCopies are the member clusters' latest responses.
type cachedCopies struct {
	localReplica, clusterListSource replica // the copy in this process's cluster, and the copy with the newest list of member clusters
	replicas                        []replica
	cachedAt                        time.Time
}

// ShareCacheWith enables the cache, and makes s use the same cache as the store earlier. That is the store which a
// previous step of the operation has used in the same process. If earlier is nil, the cache stays disabled.
func (s *Store) ShareCacheWith(earlier *Store) {
	if earlier != nil && earlier.name == s.name {
		s.cache, s.cacheEnabled = earlier.cache, true
	}
}

// GetCached is like Get, but can use the cache, and so can miss a change that has not reached this process's cluster.
// The caller must write the status next, and act only on the result of that write.
func (s *Store) GetCached(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	if cached := s.readFromCache(ctx); cached != nil {
		return cached.network, nil
	}
	return s.Get(ctx)
}

// cacheCopies caches the copies of a merged network if every member cluster has a copy, and all copies agree.
func (s *Store) cacheCopies(result *mergedNetwork) {
	agreeing := filterCopies(result.existingCopies(), func(c *replica) bool { return result.outdatedReason(c) == "" })
	clusters := result.network.Spec.Clusters
	if clusters == nil || result.localReplica.network == nil || result.hasUnreplicatedEdits() {
		return
	}
	members := slices.Sorted(slices.Values(clusters.Names))
	if !slices.EqualFunc(agreeing, members, func(c *replica, name string) bool { return c.cluster == name }) {
		return
	}
	s.cache.Store(&cachedCopies{
		localReplica: result.localReplica, clusterListSource: result.clusterListSource, replicas: slices.Clone(result.replicas), cachedAt: time.Now(),
	})
}

func (s *Store) clearCache() { s.cache.Store(nil) }

// readFromCache returns the network that results from the cached copies; nil if they have expired, or if this cluster's
// copy has changed since.
func (s *Store) readFromCache(ctx context.Context) *mergedNetwork {
	cached := s.cache.Load()
	if cached == nil || !s.cacheEnabled || time.Since(cached.cachedAt) > cacheTTL {
		return nil
	}
	local := s.readReplica(ctx, s.cluster, s.clients)
	if local.err != nil || local.uid() != cached.localReplica.uid() || local.network.ResourceVersion != cached.localReplica.network.ResourceVersion {
		return nil
	}
	result := &mergedNetwork{localReplica: local, clusterListSource: cached.clusterListSource, replicas: slices.Clone(cached.replicas)}
	if result.merge(s.schemaUpgrades) != nil {
		return nil
	}
	return result
}

// updateFromCache writes a status change based on the cached copies. It returns nil and no error in two cases, in
// which the caller must read the network and try again:
//   - The cache is not usable.
//   - mutate changes nothing. Without a write, nothing confirms that the cache is current, and mutate might have
//     something to change in the current state.
func (s *Store) updateFromCache(ctx context.Context, token int64, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	cached := s.readFromCache(ctx)
	// token is the lock's fencing token, a number that rises with each acquisition.
	if cached == nil || highestToken(cached.network) > token {
		return nil, nil
	}
	changed := cached.network.DeepCopy()
	if !mutate(changed) {
		return nil, nil
	}
	written, err := s.write(ctx, cached, changed, statusOnly)
	if err != nil || s.cache.Load() != nil {
		return written, err
	}
	// The write has succeeded in a majority of the clusters, but the cache is empty. s.write refills the cache whenever
	// all copies agree, so some copy has not accepted the write. A user might have edited that copy. The caller must see
	// such an edit, so read the network again.
	return s.readAndUpdate(ctx, token, statusOnly, func(*v1alpha1.ValidatorNetwork) bool { return false })
}
