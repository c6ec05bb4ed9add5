package step

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides when a step continues although a validator's cluster cannot be read. By default it stops.

// tolerates reports whether the step may continue without knowing a node's workload.
func (s *Session) tolerates(ordinal int) bool {
	if s.focus != nil {
		return !s.focus.Has(ordinal)
	}
	op := operation.Of(s.Common.Operation)
	if op.Restarts && slices.Contains(s.Common.Names, s.Order.Name(ordinal)) {
		return false
	}
	// The chain halts for an upgrade in any case, and a retired validator only has to be unstaked.
	return s.Partial || s.continuesMove() || op.WaitsForHeight || s.Order.IsRetired(s.Order.ValidatorOf(ordinal))
}

// continuesMove reports whether the run names a validator that is moving to another cluster. That validator may be
// missing blocks, so it must not wait for a cluster that does not have its key.
func (s *Session) continuesMove() bool {
	return operation.Of(s.Common.Operation).Accepts(operation.ParamTo) && slices.ContainsFunc(s.Common.Names, func(name string) bool {
		ordinal, known := s.Order.Ordinal(name)
		return known && (network.Move(s.Network, ordinal) != nil || s.hasMoved(ordinal))
	})
}

// hasMoved reports whether this run has taken a validator to the cluster in its plan, and only has to record that.
func (s *Session) hasMoved(ordinal int) bool {
	op := s.Network.Status.LastOperation
	p, _ := plan.Recorded(op) // an unreadable plan is not this run's
	return p.Moving != nil && p.Moving.To == s.Order.Cluster(ordinal) && op.Run.UID == s.Common.RunUID
}

// Focus makes the step require only the clusters of the given nodes, until done is called. A validator that is already
// restarting must not miss blocks because another cluster does not respond.
func (s *Session) Focus(nodes roster.Ordinals) (done func()) {
	before := s.focus
	s.focus = &nodes
	return func() { s.focus = before }
}

// KeysOrRecorded reads validators' keys like Keys. For a cluster that cannot be read, it uses the public keys in
// status.roster, and omits validators without an entry there. The result therefore does not prove which key a pod would
// start with.
func (s *Session) KeysOrRecorded(ctx context.Context, ordinals []int) (map[int]keys.Validator, error) {
	if ks, err := s.Keys(ctx, ordinals); err == nil || !s.Order.Spread() {
		return ks, err
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	var readable []int
	for _, o := range ordinals {
		switch unknown := u.Each[o].Unknown; {
		case unknown == nil:
			readable = append(readable, o)
		case s.Wanted.Has(o) && !s.tolerates(o): // a candidate that this run would add
			return nil, unknown
		}
	}
	ks, err := s.Keys(ctx, readable)
	if err != nil {
		return nil, err
	}
	for _, o := range ordinals {
		if k, recorded := s.RecordedKey(o); recorded && u.Each[o].Unknown != nil {
			ks[o] = k
		}
	}
	return ks, nil
}
