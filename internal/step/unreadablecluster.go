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
// one of those clusters cannot be read. By default the step fails.

// toleratesUnreadable reports whether the step is allowed to continue although a chain node's workload cannot be read.
func (s *Session) toleratesUnreadable(ordinal int) bool {
	if s.requiredNodes != nil {
		return !s.requiredNodes.Has(ordinal)
	}
	op := operation.Get(s.Common.Operation)
	if op.Restarts && slices.Contains(s.Common.Names, s.Layout.Name(ordinal)) {
		return false
	}
	// An upgrade (op.WaitsForHeight) continues: the chain halts at the upgrade height even if a cluster is unreachable,
	// so the reachable nodes must still get the new binary. A retired validator (one that was removed by name) only has
	// to be unstaked, which needs no access to its cluster.
	return s.TolerateUnreadableClusters || s.continuesMove() || op.WaitsForHeight || s.Layout.IsRetired(s.Layout.ValidatorOf(ordinal))
}

// continuesMove reports whether the run acts on a validator that is already moving to another cluster. That validator
// might be missing blocks until the move ends, so the run must not wait for an unrelated cluster.
func (s *Session) continuesMove() bool {
	return operation.Get(s.Common.Operation).HasParameter(operation.ParamTo) && slices.ContainsFunc(s.Common.Names, func(name string) bool {
		ordinal, known := s.Layout.Ordinal(name)
		return known && (network.ClusterMoveOf(s.Network, ordinal) != nil || s.hasMoved(ordinal))
	})
}

// hasMoved reports whether this run has already moved a validator to the cluster in its plan, and only has to record
// that.
func (s *Session) hasMoved(ordinal int) bool {
	op := s.Network.Status.LastOperation
	recordedPlan, _ := plan.FromStatus(op) // a plan that cannot be decoded was not written by this run
	return recordedPlan.Handover != nil && recordedPlan.Handover.ToCluster == s.Layout.Cluster(ordinal) && op.Run.UID == s.Common.RunUID
}

// RequireOnlyClustersOf makes the step require only the clusters of the given nodes, until restore is called. The step
// then tolerates any other cluster that cannot be read. For example, a step that has stopped a validator must finish
// the restart even if an unrelated cluster does not respond, because the validator misses blocks until then.
func (s *Session) RequireOnlyClustersOf(nodes roster.Ordinals) (restore func()) {
	previous := s.requiredNodes
	s.requiredNodes = &nodes
	return func() { s.requiredNodes = previous }
}

// ReadKeysOrRecordedPublicKeys reads validators' keys like ReadKeys. For a cluster that cannot be read, it uses the public keys in
// status.roster, and omits validators without an entry there. The result therefore does not prove which key a pod would
// start with.
func (s *Session) ReadKeysOrRecordedPublicKeys(ctx context.Context, ordinals []int) (map[int]keys.Validator, error) {
	if keysByOrdinal, err := s.ReadKeys(ctx, ordinals); err == nil || !s.Layout.IsMultiCluster() {
		return keysByOrdinal, err
	}
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	var readable []int
	for _, ordinal := range ordinals {
		switch readErr := workloads.ByOrdinal[ordinal].ClusterErr; {
		case readErr == nil:
			readable = append(readable, ordinal)
		case s.DesiredValidators.Has(ordinal) && !s.toleratesUnreadable(ordinal): // this run would add the validator, so it needs the real key
			return nil, readErr
		}
	}
	keysByOrdinal, err := s.ReadKeys(ctx, readable)
	if err != nil {
		return nil, err
	}
	for _, ordinal := range ordinals {
		if key, recorded := s.RecordedKey(ordinal); recorded && workloads.ByOrdinal[ordinal].ClusterErr != nil {
			keysByOrdinal[ordinal] = key
		}
	}
	return keysByOrdinal, nil
}
