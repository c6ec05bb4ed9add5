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

// The validators of a network can run in several Kubernetes clusters. This file decides when a step continues although
// one of those clusters cannot be read. By default the step fails. An ordinal is a chain node's index in the network.

// toleratesUnreadable reports whether the step may continue although a chain node's workload cannot be read.
func (s *Session) tolerates(ordinal int) bool {
	if s.focus != nil {
		return !s.focus.Has(ordinal)
	}
	op := operation.Of(s.Common.Operation)
	if op.Restarts && slices.Contains(s.Common.Names, s.Order.Name(ordinal)) {
		return false
	}
	// An upgrade continues, because the chain halts at its height in any case. A retired validator (one that was
	// removed by name) only has to be unstaked, which needs no access to its cluster.
	return s.Partial || s.continuesMove() || op.WaitsForHeight || s.Order.IsRetired(s.Order.ValidatorOf(ordinal))
}

// continuesMove reports whether the run names a validator that is moving to another cluster. That validator may be
// missing blocks until the move ends, so the run must not wait for an unrelated cluster.
func (s *Session) continuesMove() bool {
	return operation.Of(s.Common.Operation).Accepts(operation.ParamTo) && slices.ContainsFunc(s.Common.Names, func(name string) bool {
		ordinal, known := s.Order.Ordinal(name)
		return known && (network.Move(s.Network, ordinal) != nil || s.hasMoved(ordinal))
	})
}

// hasMoved reports whether this run has already moved a validator to the cluster in its plan, and only has to record
// that.
func (s *Session) hasMoved(ordinal int) bool {
	op := s.Network.Status.LastOperation
	recordedPlan, _ := plan.Recorded(op) // an unreadable plan is not this run's
	return recordedPlan.Moving != nil && recordedPlan.Moving.To == s.Order.Cluster(ordinal) && op.Run.UID == s.Common.RunUID
}

// RequireOnlyClustersOf makes the step require only the clusters of the given nodes, until restore is called. A
// validator that is already restarting must not miss blocks because another cluster does not respond.
func (s *Session) Focus(nodes roster.Ordinals) (restore func()) {
	previous := s.focus
	s.focus = &nodes
	return func() { s.focus = previous }
}

// KeysOrRecorded reads validators' keys like Keys. For a cluster that cannot be read, it uses the public keys in
// status.roster, and omits validators without an entry there. The result therefore does not prove which key a pod would
// start with.
func (s *Session) KeysOrRecorded(ctx context.Context, ordinals []int) (map[int]keys.Validator, error) {
	if keysByOrdinal, err := s.Keys(ctx, ordinals); err == nil || !s.Order.Spread() {
		return keysByOrdinal, err
	}
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	var readable []int
	for _, ordinal := range ordinals {
		switch readErr := workloads.Each[ordinal].Unknown; {
		case readErr == nil:
			readable = append(readable, ordinal)
		case s.Wanted.Has(ordinal) && !s.tolerates(ordinal): // this run would add the validator, so it needs the real key
			return nil, readErr
		}
	}
	keysByOrdinal, err := s.Keys(ctx, readable)
	if err != nil {
		return nil, err
	}
	for _, ordinal := range ordinals {
		if key, recorded := s.RecordedKey(ordinal); recorded && workloads.Each[ordinal].Unknown != nil {
			keysByOrdinal[ordinal] = key
		}
	}
	return keysByOrdinal, nil
}
