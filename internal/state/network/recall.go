package network

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file caches the member clusters' copies of the ValidatorNetwork, to save a read before each status
// write. A patch requires the cached resourceVersion, so an outdated cache causes a conflict and a fresh read.

// recallFor is how long the cache may replace the read before a write. It is short, because that read also
// keeps a process that has lost its majority from writing to a minority.
const recallFor = 2 * kube.Straggle

// cachedCopies are the member clusters' latest responses.
type cachedCopies struct {
	own, listSource replica
	replicas        []replica
	at              time.Time
}

// Continue enables the cache, and shares it with the store of the run's earlier steps. earlier may be nil.
func (s *Store) Continue(earlier *Store) {
	if earlier != nil && earlier.name == s.name {
		s.last, s.continues = earlier.last, true
	}
}

// Recall is like Get, but may use the cache, and so may miss a change that has not reached this process's
// cluster. The caller must write the status next, and act only on the result of that write.
func (s *Store) Recall(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	if r := s.recall(ctx); r != nil {
		return r.network, nil
	}
	return s.Get(ctx)
}

// remember caches the copies of a merged record if every member cluster has one, and all of them agree.
func (s *Store) remember(r *record) {
	agreeing := where(r.copies(), func(c *replica) bool { return r.lag(c) == "" })
	clusters := r.network.Spec.Clusters
	if clusters == nil || r.own.network == nil || r.unshared() {
		return
	}
	members := slices.Sorted(slices.Values(clusters.Names))
	if !slices.EqualFunc(agreeing, members, func(c *replica, name string) bool { return c.cluster == name }) {
		return
	}
	s.last.Store(&cachedCopies{own: r.own, listSource: r.listSource, replicas: slices.Clone(r.replicas), at: time.Now()})
}

func (s *Store) forget() { s.last.Store(nil) }

// recall returns the cached record; nil if it has expired, or if this cluster's copy has changed since.
func (s *Store) recall(ctx context.Context) *record {
	last := s.last.Load()
	if last == nil || !s.continues || time.Since(last.at) > recallFor {
		return nil
	}
	own := s.replica(ctx, s.cluster, s.clients)
	if own.err != nil || own.uid() != last.own.uid() || own.network.ResourceVersion != last.own.network.ResourceVersion {
		return nil
	}
	r := &record{own: own, listSource: last.listSource, replicas: slices.Clone(last.replicas)}
	if r.merge(s.upgrades) != nil {
		return nil
	}
	return r
}

// updateRecalled writes a status change based on the cached record. If it sends nothing, it returns nil and no
// error, and the caller must read: the cache cannot prove that there is nothing to write.
func (s *Store) updateRecalled(ctx context.Context, token int64, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	r := s.recall(ctx)
	if r == nil || highestToken(r.network) > token {
		return nil, nil
	}
	changed := r.network.DeepCopy()
	if !mutate(changed) {
		return nil, nil
	}
	written, err := s.write(ctx, r, changed, statusOnly)
	if err != nil || s.last.Load() != nil {
		return written, err
	}
	// A copy that rejected the write may have a user's edit, which the caller must see.
	return s.readAndUpdate(ctx, token, statusOnly, func(*v1alpha1.ValidatorNetwork) bool { return false })
}
