package restart

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// ErrRolledBack is in the error of a restart whose new pod template was rolled back.
var ErrRolledBack = errors.New("was rolled back")

// Restart restarts a batch of validators that has passed the quorum check. It records each restart in the
// ValidatorNetwork's status (as a "transition"), replaces the pods, and waits until the new pods sign (the "proof"). If
// a pod does not sign with a new revision, it is rolled back.
//
// The quorum check is valid only for a short time, because another validator may fail after it. If a pod cannot be
// deleted in that time, for example because the API server is unreachable, Restart skips its validator. moreRestarts is
// nil unless the batch was chosen on a halted chain.
func (r *Runner) Restart(ctx context.Context, batch map[int]*v1alpha1.Transition, moreRestarts MoreRestarts) (skipped roster.Ordinals, err error) {
	if err := r.BeginTransitions(ctx, batch); err != nil {
		return nil, err
	}
	err = r.Drive(ctx, slices.Sorted(maps.Keys(batch)), transition.Recorded, Handlers{
		transition.Stop: func(ctx context.Context, nodes roster.Ordinals) (deleted roster.Ordinals, err error) {
			deleted, skipped, err = r.replacePods(ctx, nodes, moreRestarts != nil)
			if err != nil && gate.RefusalsIn(err) == nil {
				return nil, err
			}
			return deleted, err
		},
		transition.Prove: func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
			return nil, r.VerifyOrRollBack(ctx, nodes, moreRestarts)
		},
	})
	if fault.HasCode(err, fault.TimedOut) && r.session.Layout.HasDeployments() {
		// The user's fix may be another pod template, which the guard accepts only for a paused Deployment.
		if _, pauseErr := r.PauseRollouts(ctx); pauseErr != nil {
			r.session.Log.Warn("the Deployments may not be paused", "error", pauseErr)
		}
	}
	return skipped, err
}

// MoreRestarts returns further restarts for a batch that began on a halted chain. Suppose that the batch restarts two
// validators, which lets consensus advance, and a third validator crashes only at that point. The chain may be unable
// to produce a block without the third validator, so the wait for the batch would never succeed. The third restart
// therefore joins the batch while the chain is halted.
type MoreRestarts func(context.Context) (map[int]*v1alpha1.Transition, error)

// replacePods deletes the pods of a recorded batch. It skips the nodes whose safety checks have
// become too old. halted is true if the batch is permitted only because the chain is halted.
func (r *Runner) replacePods(ctx context.Context, ordinals roster.Ordinals, halted bool) (deleted, skipped roster.Ordinals, err error) {
	r.session.Log.Info("restarting "+r.JoinNames(ordinals), "revision", r.PendingTransition(ordinals[0]).ToRevision)
	request := gate.StopRequest{Purpose: precondition.Restart, Nodes: ordinals, QuorumCheckedAt: r.LastCensus.TakenAt}
	if halted {
		request.IsHaltEnding = r.HaltEndDetector(r.LastCensus, ordinals)
	}
	err = r.Stop(ctx, request)
	// Baselines detects a node that has lost its chain data in a restart. It returns advice only for that error, which
	// here concerns a node that was restarted earlier in this batch.
	if advice := r.Baselines.AdviceFor(err); !advice.IsEmpty() {
		skipped, dropErr := r.DropUnstartedTransitions(ctx, ordinals)
		stall := step.NeedsUser(ordinals.Without(skipped), fault.New(fault.TimedOut, "%w", err).WithAdvice("%s", advice))
		// Record in the status now that these nodes need a user (a "stall"), because the run may not end with this
		// error. If the nodes were meant to join a batch in progress (see MoreRestarts), the run goes on to roll back
		// that batch.
		return nil, nil, cmp.Or(dropErr, r.session.StoreStalls(ctx, stall))
	}
	if refused := gate.RefusalsIn(err); refused != nil || errors.Is(err, workload.ErrChecksExpired) {
		skipped, err = r.DropUnstartedTransitions(ctx, ordinals)
		if !fault.HasCode(refused.Err(), fault.Transient) { // a check that got no response is not reported, because the caller repeats it
			err = cmp.Or(err, refused.Err())
		}
	}
	return ordinals.Without(skipped), skipped, err
}

// VerifyOrRollBack waits for the proof of validators whose pods were deleted. A validator that fails is rolled back if
// possible, and is otherwise marked as stalled, which means that it needs a user. Finally, validators that have lost
// their peers through the restart are reconnected. moreRestarts may be nil, and is not used during a rollback.
func (r *Runner) VerifyOrRollBack(ctx context.Context, ordinals roster.Ordinals, moreRestarts MoreRestarts) error {
	var err error
	validators := roster.WithoutFollowers(ordinals)
	// Verify the validators and the followers separately, so that a failed sentry does not roll back a validator.
	for _, group := range []roster.Ordinals{validators, ordinals.Without(validators)} {
		if len(group) > 0 && (err == nil || fault.HasCode(err, fault.TimedOut)) {
			// Store a stall now, because the run continues, and ReconnectOthers must not restart a stalled node.
			err = cmp.Or(err, r.session.StoreStalls(ctx, r.verifyOrRollBackGroup(ctx, group, moreRestarts)))
		}
	}
	if err != nil && !errors.Is(err, ErrRolledBack) {
		return err
	}
	return cmp.Or(r.ReconnectOthers(ctx), err)
}

// mustContinueRollout reports whether a revision must reach the other validators, although one node has rejected the
// revision's settings and runs with its previous settings. That is the case if the revision removes a halt height, the
// height at which a node stops for an upgrade. If the rollout ended here, the other validators would keep the setting,
// and would stop at that height.
func (r *Runner) mustContinueRollout(cause error) bool {
	return errors.Is(cause, gate.ErrPreviousSettings) && r.LastCensus != nil &&
		plan.PendingHaltHeight(r.session.Network, r.LastCensus, r.session.DesiredValidators).IsRemoval()
}

// CompleteTransitions removes the transitions of proven nodes. batchSucceeded is false if another validator of the
// batch has failed, or a node has rejected its settings. The revision is then marked as failed, so that the periodic
// reconciliation does not roll it out.
func (r *Runner) CompleteTransitions(ctx context.Context, ordinals roster.Ordinals, batchSucceeded bool) error {
	if r.BeforeComplete != nil {
		if err := r.BeforeComplete(ctx, ordinals); err != nil {
			return err
		}
	}
	err := r.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		for _, ordinal := range ordinals {
			switch record := network.TransitionOf(vnet, ordinal); {
			case !transition.TestsNewRevision(record):
			case !batchSucceeded:
				network.FailRollout(vnet, record.ToRevision)
			case roster.IsFollower(ordinal):
				network.MarkRevisionProvenOnFollower(vnet, record.ToRevision)
			// Only a validator that signs proves that the revision works. The voting power in the status may be
			// outdated, for example after a jailing, so also check the latest snapshot of the consensus set.
			case network.RosterEntryOf(vnet, ordinal).Power > 0 && !r.isOutsideConsensusSet(ordinal):
				network.MarkRevisionProven(vnet, record.ToRevision)
			}
			network.CompleteTransition(vnet, r.LastCensus.NodeStates, ordinal)
		}
	})
	if err == nil && batchSucceeded {
		result := " restarted and signing again"
		if slices.ContainsFunc(ordinals, r.isOutsideConsensusSet) {
			result = " restarted"
		}
		r.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventRestarted, r.JoinNames(ordinals)+result)
	}
	return err
}

// isOutsideConsensusSet reports whether a validator is outside the consensus set. It cannot sign, so its node only has
// to sync.
func (r *Runner) isOutsideConsensusSet(ordinal int) bool {
	return r.LastCensus != nil && r.LastCensus.Get(ordinal) != nil && r.LastCensus.Get(ordinal).SetEntry == nil
}
