package network

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file saves the round trip to the other member clusters before a write of the status. Each copy is
// patched only at the remembered resource version, so an outdated memory causes a conflict and a read.

// recallFor is how long the members' responses count as the read before a write. It is short, because
// that read also keeps a process that has lost its majority from writing to a minority.
const recallFor = 2 * kube.Straggle

// memory is the members' latest responses.
type memory struct {
	own, lister replica
	replicas    []replica
	at          time.Time
}

// Continue lets the store of a step use what it and the run's earlier steps have just read or written.
// earlier is the run's store, or nil.
func (s *Store) Continue(earlier *Store) {
	if earlier != nil && earlier.name == s.name {
		s.last, s.continues = earlier.last, true
	}
}

// Recall is Get for a caller that writes the status next, and acts only on the result of that write.
// It may miss a change that has not reached this process's own cluster.
func (s *Store) Recall(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	if r := s.recall(ctx); r != nil {
		return r.network, nil
	}
	return s.Get(ctx)
}

// remember keeps the copies of a merged record if every member has one, and all of them agree.
func (s *Store) remember(r *record) {
	agreeing := where(r.copies(), func(c *replica) bool { return r.lag(c) == "" })
	if clusters := r.network.Spec.Clusters; clusters == nil || r.own.network == nil || r.unshared() ||
		!slices.EqualFunc(agreeing, slices.Sorted(slices.Values(clusters.Names)), func(c *replica, name string) bool { return c.cluster == name }) {
		return
	}
	s.last.Store(&memory{own: r.own, lister: r.lister, replicas: slices.Clone(r.replicas), at: time.Now()})
}

func (s *Store) forget() { s.last.Store(nil) }

// recall returns the remembered record; nil if there is no recent one, or if the own copy has changed since.
func (s *Store) recall(ctx context.Context) *record {
	last := s.last.Load()
	if last == nil || !s.continues || time.Since(last.at) > recallFor {
		return nil
	}
	own := s.replica(ctx, s.cluster, s.clients)
	if own.err != nil || own.uid() != last.own.uid() || own.network.ResourceVersion != last.own.network.ResourceVersion {
		return nil
	}
	r := &record{own: own, lister: last.lister, replicas: slices.Clone(last.replicas)}
	if r.merge(s.upgrades) != nil {
		return nil
	}
	return r
}

// updateRecalled changes the status of the remembered record. It returns nil and no error if it has
// sent nothing, because only a read shows that there is nothing to write.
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
	// A copy that has not taken the write may have an edit, which the caller must see.
	return s.readAndUpdate(ctx, token, statusOnly, func(*v1alpha1.ValidatorNetwork) bool { return false })
}
