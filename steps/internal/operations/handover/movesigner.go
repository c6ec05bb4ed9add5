package handover

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file moves a validator to another cluster if it has a remote signer, which is connected to a node in each
// cluster. Neither node has the private key, so both may run, and a failed move is rolled back automatically.

// switchLimit bounds each wait for the destination's node. The plan has checked that the validator can miss that
// many blocks without being jailed.
var switchLimit = step.Limit{Blocks: 10}

// switchNodes stops the source's node, and starts it again unless the validator continues to sign.
func (m move) switchNodes(ctx context.Context) (stopped bool, err error) {
	t := m.Pending(m.ordinal)
	if t.FromCluster == t.ToCluster {
		return false, m.restartSource(ctx)
	}
	source, err := sessionInCluster(m.s, m.ordinal, t.FromCluster)
	if err != nil {
		return false, err
	}
	err = m.awaitDestination(ctx, "to be synced and connected to the signer", func(c *census.Census, v *census.Validator) bool {
		return c.Serves(*v)
	})
	// Skip an unreachable source. A move that stayed pending would block the replacement of that cluster's other
	// validators.
	if _, known := m.sourceState(ctx, source); err == nil && known {
		err = m.stop(ctx, source)
	}
	if err == nil {
		var sourceStoppedAt int64
		err = m.awaitDestination(ctx, "to sign", func(c *census.Census, v *census.Validator) bool {
			sourceStoppedAt = cmp.Or(sourceStoppedAt, c.Height)
			return c.SignedSince(t.ToKey, sourceStoppedAt+plan.MaxLate) > 0 || v.Member == nil
		})
	}
	failed := fault.Is(err, fault.TimedOut) || fault.Is(err, fault.Refused)
	if ctx.Err() == nil && failed && !control.Disabled("move-rollback") {
		return false, m.rollBack(ctx, err)
	}
	stopped, _ = m.sourceState(ctx, source)
	return stopped, err
}

// sourceState reports whether the source has no pod, and whether it could be read.
func (m move) sourceState(ctx context.Context, source *step.Session) (stopped, known bool) {
	u, err := source.Workload.List(ctx)
	return err == nil && u.Each[m.ordinal].Pod == nil, err == nil
}

func (m move) awaitDestination(ctx context.Context, what string, done func(*census.Census, *census.Validator) bool) error {
	return m.s.WaitBlocks(ctx, "the new node of "+m.s.Order.Title(m.ordinal), switchLimit, m.Patience.ReadyPoll,
		func(ctx context.Context, _ *step.Pulse) (step.Outcome, error) {
			c, err := m.Census(ctx, m.ordinal)
			return step.DoneIf(err == nil && done(c, c.Get(m.ordinal)), "the node in cluster "+m.s.Order.Cluster(m.ordinal)+" "+what), err
		})
}

// rollBack returns the validator to the source, and returns the error of the move.
func (m move) rollBack(ctx context.Context, cause error) error {
	t := m.Pending(m.ordinal)
	unit, err := installedIn(ctx, m.s, m.ordinal, t.FromCluster)
	if err != nil {
		return m.stall(ctx, fault.New(fault.TimedOut, "%s; the move cannot be rolled back: %s",
			withoutHint(cause), withoutHint(err)), remedy.FixNode.As("check the node and its signer").Advice())
	}
	back := moveTransition(*t, unit)
	back.ToCluster = t.FromCluster
	if err := m.record(ctx, back); err != nil {
		return err
	}
	if _, err := m.runStages(ctx, releaseLimit); err != nil {
		return err
	}
	return fault.New(fault.TimedOut, "the move of %s to cluster %s %w", m.s.Order.Title(m.ordinal), t.ToCluster, restart.ErrRolledBack).
		Because("%s", withoutHint(cause)).
		Hint("check that the new node has peers and that the signer serves both nodes, then run: %s", moveCommand(m.s, m.ordinal, t.ToCluster))
}

// restartSource starts the source's node after a move was cancelled.
func (m move) restartSource(ctx context.Context) error {
	err := gate.StartNode(ctx, m.s, admission.Move, m.ordinal)
	if fault.Is(err, fault.Refused) {
		return m.stall(ctx, err, remedy.RemovePrivateKey.As("replace the private key with its public key").Advice())
	}
	return err
}
