package handover

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file moves a validator that has a remote signer to another Kubernetes cluster. The signer is connected to a
// chain node in each cluster. Neither node has the private key, so both can safely run at the same time, and a failed
// move can be rolled back automatically.

// switchTimeout bounds each wait for the destination's chain node. The plan step has checked that the validator can
// miss that many blocks without being jailed.
var switchTimeout = step.WaitLimit{Blocks: 10}

// switchNodes stops the source's chain node, and checks that the validator continues to sign through the destination's
// node. If it does not, the source's node is started again.
func (m clusterMove) switchNodes(ctx context.Context) (sourceStopped bool, err error) {
	pending := m.PendingTransition(m.ordinal)
	if pending.FromCluster == pending.ToCluster { // the move was cancelled
		return false, m.restartSource(ctx)
	}
	source, err := sessionInCluster(m.session, m.ordinal, pending.FromCluster)
	if err != nil {
		return false, err
	}
	err = m.awaitDestination(ctx, "to be synced and connected to the signer", func(observed *census.Census, validator *census.Validator) bool {
		return observed.IsReadyAndSynced(*validator)
	})
	// If the source is unreachable, continue without stopping it. The source cluster might be lost for good, and the
	// user must then replace the other validators that ran there. If this move waited for the source, it would stay
	// pending, and would block that replacement.
	if _, reachable := m.isSourceStopped(ctx, source); err == nil && reachable {
		err = m.stopChainNode(ctx, source)
	}
	if err == nil {
		var sourceStoppedAt int64
		err = m.awaitDestination(ctx, "to sign", func(observed *census.Census, validator *census.Validator) bool {
			sourceStoppedAt = cmp.Or(sourceStoppedAt, observed.Height)
			// After the source's node has stopped, its votes can still appear in plan.MaxLateSignatureBlocks blocks, so
			// only later signatures prove that the destination works. Do not wait for a validator outside the consensus
			// set, which cannot sign.
			return observed.SigningStreakAbove(pending.ToKey, sourceStoppedAt+plan.MaxLateSignatureBlocks) > 0 || validator.SetEntry == nil
		})
	}
	failed := fault.HasCode(err, fault.TimedOut) || fault.HasCode(err, fault.Refused)
	if ctx.Err() == nil && failed && !guardswitch.DisabledByTest("move-rollback") {
		return false, m.rollBack(ctx, err)
	}
	sourceStopped, _ = m.isSourceStopped(ctx, source)
	return sourceStopped, err
}

// isSourceStopped reports whether the source has no pod, and whether its cluster could be read.
func (m clusterMove) isSourceStopped(ctx context.Context, source *step.Session) (stopped, reachable bool) {
	workloads, err := source.Workload.List(ctx)
	return err == nil && workloads.ByOrdinal[m.ordinal].Pod == nil, err == nil
}

// awaitDestination waits until isDone returns true for the validator. waitingFor describes that condition for the user.
func (m clusterMove) awaitDestination(
	ctx context.Context, waitingFor string, isDone func(*census.Census, *census.Validator) bool,
) error {
	return m.session.WaitOnBlocks(ctx, "the new node of "+m.session.Layout.DisplayName(m.ordinal), switchTimeout, m.Timeouts.ReadyPoll,
		func(ctx context.Context, _ *step.BlockMonitor) (step.PollResult, error) {
			observed, err := m.TakeCensus(ctx, m.ordinal)
			description := "the node in cluster " + m.session.Layout.Cluster(m.ordinal) + " " + waitingFor
			return step.DoneIf(err == nil && isDone(observed, observed.Get(m.ordinal)), description), err
		})
}

// rollBack returns the validator to the source cluster. It always returns an error, which explains why the move has
// failed.
func (m clusterMove) rollBack(ctx context.Context, cause error) error {
	pending := m.PendingTransition(m.ordinal)
	sourceWorkload, err := workloadInCluster(ctx, m.session, m.ordinal, pending.FromCluster)
	if err != nil {
		return m.needsUser(fault.New(fault.TimedOut, "%s; the move cannot be rolled back: %s",
			messageWithoutAdvice(cause), messageWithoutAdvice(err)), remedy.FixNode.WithText("check the node and its signer").Advice())
	}
	reversal := moveTransition(*pending, sourceWorkload)
	reversal.ToCluster = pending.FromCluster
	if err := m.recordTransition(ctx, reversal); err != nil {
		return err
	}
	if err := m.drive(ctx, defaultReleaseTimeout); err != nil {
		return err
	}
	return fault.New(fault.TimedOut, "the move of %s to cluster %s %w", m.session.Layout.DisplayName(m.ordinal), pending.ToCluster, restart.ErrRolledBack).
		Because("%s", messageWithoutAdvice(cause)).
		WithAdvice("check that the new node has peers and that the signer serves both nodes, then run: %s",
			moveCommand(m.session, m.ordinal, pending.ToCluster))
}

// restartSource starts the source's chain node after a move was cancelled.
func (m clusterMove) restartSource(ctx context.Context) error {
	err := gate.StartNode(ctx, m.session, precondition.Move, m.ordinal)
	if fault.HasCode(err, fault.Refused) {
		return m.needsUser(err, remedy.RemovePrivateKey.WithText("replace the private key with its public key").Advice())
	}
	return err
}
