package resync

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file prepares a resync, the replacement of a validator's chain data, and decides when the pod may stop. The
// result is a Transition: the record in the ValidatorNetwork's status from which a later run can continue. The
// decisions are based on a census.

// isAlreadyInProgress reports whether an earlier run has already stopped the validator for the same request, so that
// this run only has to continue that resync.
func (rs *resyncer) isAlreadyInProgress(ordinal int, current workload.NodeState, request v1alpha1.ResyncRequest) bool {
	pending := rs.PendingTransition(ordinal)
	inProgress := transition.TraitsOf(pending).ReplacesData && pending.Stalled == "" &&
		transition.PhaseOf(pending, rs.Observe(ordinal, current)) != transition.Recorded
	if !inProgress {
		return false
	}
	sameSource := pending.Resync.From == request.From && (pending.Resync.Snapshot == request.Snapshot || request.From != "")
	return sameSource && pending.Resync.SHA256 == request.SHA256 && pending.Resync.KeepOld == request.KeepOld
}

// blocksUntilJail returns how many blocks a validator may miss before it is jailed. It returns -1, for no limit, on a
// halted chain.
func (rs *resyncer) blocksUntilJail(ctx context.Context, observed *census.Census, validator *census.Validator) (int64, error) {
	if observed.IsHalted() {
		return -1, nil
	}
	return gate.JailBudget(ctx, rs.session, observed, validator)
}

// planTransition returns the Transition that replaces a validator's chain data. It returns an error if the next pod
// would not get the intended pod template or key, or could not carry out the request.
func (rs *resyncer) planTransition(
	ctx context.Context, observed *census.Census, validator census.Validator, request v1alpha1.ResyncRequest,
) (*v1alpha1.Transition, error) {
	if err := rs.checkNoConflictingWork(observed, validator.Ordinal); err != nil {
		return nil, err
	}
	planned, err := rs.planRestart(ctx, observed, validator)
	if err != nil {
		return nil, err
	}
	if request.From != "" {
		if request.Snapshot, err = rs.dataURL(ctx, observed, validator, request.From); err != nil {
			return nil, err
		}
	}
	statefulSet, err := workload.StatefulSetOf(ctx, rs.session.Clients, rs.session.Layout, validator.Ordinal)
	if err != nil {
		return nil, err
	}
	if nodepod.UsesWrapper(workload.TemplateNodeContainer(statefulSet)) { // the pod runs the wrapper rollcall-node, which replaces the data itself
		request.Home, request.RunAsUser = "", nil // only a Job needs these
		if name := rs.session.Layout.Name(validator.Ordinal); validator.Pod != nil && planned.FromRevision == planned.ToRevision {
			err = requirePodVariables(ctx, rs.session.ClientsOf(validator.Ordinal), validator.Pod.Name, request.Snapshot, name)
		} else {
			err = requireVariables(workload.TemplateNodeContainer(statefulSet), request.Snapshot, name)
		}
		if err == nil {
			err = rs.checkWrapperCanResync(ctx, observed, validator, planned, request)
		}
	} else {
		request, err = rs.planJob(ctx, observed, validator, planned, statefulSet, request)
	}
	transition.ChangeKind(planned, v1alpha1.TransitionResync)
	planned.Resync = &request
	return planned, err
}

// checkNoConflictingWork returns an error if the validator has unfinished work that a new resync must not replace.
func (rs *resyncer) checkNoConflictingWork(observed *census.Census, ordinal int) error {
	pending, current := rs.PendingTransition(ordinal), observed.NodeStates.ByOrdinal[ordinal]
	if pending == nil {
		return nil
	}
	usesJob := transition.TraitsOf(pending).ReplacesData && pending.Resync.Home != ""
	switch {
	case usesJob && pending.Stalled == "" && !current.ExpectsPod:
		return fault.New(fault.Refused, "a resync of %s with other options is unfinished", observed.DisplayName(ordinal)).
			WithAdvice("%s to finish it, or run the command with its options",
				remedy.Wait.WithText("wait for reconcile"))
	case pending.Side == plan.SideIn && gate.OldPodStillExists(current, pending):
		// The validator's key is arriving from another ValidatorNetwork, and the pod does not have it yet. Only the
		// handover operation may start a pod with that key for the first time.
		return fault.New(fault.Refused, "the handover of %s is unfinished: %s", observed.DisplayName(ordinal),
			network.AdviceFromMessage(rs.session.Network, pending.Stalled))
	}
	return nil
}

// planRestart plans and checks the restart of a resync.
func (rs *resyncer) planRestart(ctx context.Context, observed *census.Census, validator census.Validator) (*v1alpha1.Transition, error) {
	current := observed.NodeStates.ByOrdinal[validator.Ordinal]
	if rollout.UpgradeThatOutdatesPod(rs.session.Network, current) == nil {
		return gate.PlanRestart(ctx, rs.session, observed, validator, gate.RestartOptions{Purpose: precondition.Resync})
	}
	// The pod has missed an upgrade. It gets the current template and cannot be rolled back afterwards, so refuse a
	// template with which a validator has already failed.
	failedTemplateErr := plan.CheckTemplateNotFailed(rs.RolloutPlanner(observed.NodeStates), roster.Ordinals{validator.Ordinal},
		"a resync past an upgrade could not roll it back")
	if err := cmp.Or(plan.CheckTemplateAtHeight(rs.session.Network, observed.NodeStates, validator.Ordinal, chain.Upgrade{}), failedTemplateErr); err != nil {
		return nil, err
	}
	if rs.RolloutPlanner(observed.NodeStates).MissedUpgradeAndTemplateIsStaged(validator.Ordinal) {
		return nil, fault.New(fault.Refused, "%s has a pending pod template, which the resync would deploy", rs.session.Layout.Workload(validator.Ordinal)).
			WithAdvice("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the template"),
				remedy.RollOutdated(rs.session.Layout.Name(validator.Ordinal)).WithParameter(operation.ParamNoRollback, true))
	}
	planned := gate.NewTransition(v1alpha1.TransitionResync, observed.Height, current)
	planned.ToRevision, planned.NoRollback = current.TemplateRevision, true
	return planned, precondition.CheckAll(ctx, precondition.Subject{
		Session: rs.session, Ordinal: validator.Ordinal, Purpose: precondition.Resync, Action: precondition.Replace, NodeStates: observed.NodeStates,
		Revision: planned.ToRevision, PlannedTransition: planned,
		Plan: &precondition.Plan{Census: observed, Restart: gate.RestartCheckInput(validator.Ordinal, planned, diag.Scheduling),
			RevisionChecked: true},
	})
}

// replacePod deletes a node's pod, so that the next one has the same revision.
func (rs *resyncer) replacePod(ctx context.Context, ordinal int) error {
	if err := rs.keepRevision(ctx, ordinal); err != nil {
		return err
	}
	return rs.Stop(ctx, rs.stopRequest(ordinal))
}

// keepRevision takes an edit out of the pod template that the node's next pod would get; see rollout.Planner.UpdatesToKeepRevision.
func (rs *resyncer) keepRevision(ctx context.Context, ordinal int) error {
	workloads, err := rs.ListNodeStates(ctx)
	if err != nil {
		return err
	}
	templateChanges := rs.RolloutPlanner(workloads).UpdatesToKeepRevision(ordinal)
	if len(templateChanges) == 0 {
		return nil
	}
	if err := rs.ApplyWorkloadChanges(ctx, templateChanges); err != nil {
		return err
	}
	gate.ReportReverted(ctx, rs.session, workloads, templateChanges)
	_, err = rs.ListNodeStates(ctx)
	return err
}

// otherSyncedPods returns the pods of the other synced nodes.
func otherSyncedPods(observed *census.Census, ordinal int) (pods []*corev1.Pod) {
	for _, otherOrdinal := range observed.SyncedNodes(ordinal) {
		pods = append(pods, observed.Get(otherOrdinal).Pod)
	}
	return pods
}

// safeStopTimeout bounds the wait for a safe moment to stop the node. A key counts as not signing after
// plan.UnsignedBlocksBeforeHandover blocks without a vote. The timeout is twice that, because the key might stop voting
// just as the wait begins.
var safeStopTimeout = step.WaitLimit{Blocks: 2 * plan.UnsignedBlocksBeforeHandover, MinDuration: time.Minute}

// beginWhenSafe waits until a validator may be stopped, and records its resync in the status.
//
// If the key has stopped voting, the volume might be damaged, and might have lost priv_validator_state.json. That file
// keeps a node from signing a height twice. As a substitute, the resync records the current height as MinSigningHeight,
// and the node signs only above it.
func (rs *resyncer) beginWhenSafe(ctx context.Context, ordinal int, request v1alpha1.ResyncRequest) error {
	request.ID = fmt.Sprintf("%s-%d", rs.session.Now().UTC().Format("20060102-150405"), rs.session.LockHold.Token())
	var planned *v1alpha1.Transition
	var initialHeight int64
	err := rs.session.WaitOnBlocks(ctx, "a safe moment to stop "+rs.session.Layout.DisplayName(ordinal), safeStopTimeout, rs.Timeouts.ReadyPoll,
		func(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
			observed, err := rs.TakeCensusWithPeers(ctx, ordinal)
			if err != nil {
				return step.PollResult{}, err
			}
			if initialHeight == 0 {
				initialHeight = observed.Height
			}
			// Decide only on current information: wait for a new block, unless the chain produces none.
			awaitsBlock := observed.Height == initialHeight && !observed.IsHalted() && !blockMonitor.IsIdle()
			if observed.NodeStates.HasUnobservedChange() || awaitsBlock {
				return step.Waitingf("a block after height %d", observed.Height), nil
			}
			if observed.IsHalted() {
				rs.compareAppHashes(ctx, observed, ordinal, request)
			}
			validator := observed.Get(ordinal)
			blocksLeft, err := rs.blocksUntilJail(ctx, observed, validator)
			if err != nil {
				return step.PollResult{}, err
			}
			stoppedVoting := !observed.IsHalted() &&
				(roster.IsFollower(ordinal) ||
					precondition.HasNoRecentVotes(ctx, rs.session, observed, validator.Identity.Address, plan.UnsignedBlocksBeforeHandover))
			refusal := rs.checkSafeToStop(observed, validator, blocksLeft, stoppedVoting)
			pausesChain, stopErr := plan.CheckResyncPause(observed, *validator, refusal, rs.session.MayPauseChain())
			if stopErr != nil {
				return step.DoneIfNil(stopErr), nil
			}
			if planned, err = rs.planTransition(ctx, observed, *validator, request); err != nil {
				return step.PollResult{}, err
			}
			if hasStaleHaltHeight(observed, ordinal, planned) {
				return step.Waiting("a pod template without the halt height"),
					rs.ApplyWorkloadChanges(ctx, []workload.Update{{Ordinal: ordinal, HaltHeight: new(int64(0))}})
			}
			rs.quorumCheckedAt = observed.TakenAt
			planned.Pause = pausesChain
			setSafeguards(planned, observed, *validator, blocksLeft, stoppedVoting)
			return step.Done(), nil
		})
	if err != nil {
		return err
	}
	return rs.recordStart(ctx, ordinal, planned)
}

// setSafeguards sets JailHeight and MinSigningHeight of a planned resync. If the previous data might still work, the
// resync gets a JailHeight: if the new data is not ready, the node returns to the previous data in time to avoid the
// jailing. blocksLeft is the number of blocks until a jailing, or -1 for no limit.
func setSafeguards(planned *v1alpha1.Transition, observed *census.Census, validator census.Validator, blocksLeft int64, stoppedVoting bool) {
	if stoppedVoting {
		planned.MinSigningHeight = observed.Height
	}
	if plan.DataMayBeIntact(observed, validator) && blocksLeft >= 0 && !planned.Pause {
		planned.JailHeight = observed.Height + blocksLeft
	}
}

// hasStaleHaltHeight reports whether a resync would deploy a pod template whose halt height is below the height of the
// new data. Suppose that an upgrade set halt-height 1000 on all nodes, and this node broke at height 990. The setting
// has stayed in its template, because the node never reached that height. It would stop the node as soon as it starts
// on the new data.
func hasStaleHaltHeight(observed *census.Census, ordinal int, planned *v1alpha1.Transition) bool {
	current := observed.NodeStates.ByOrdinal[ordinal]
	staleHaltHeight := current.HaltHeight > 0 && current.HaltHeight < observed.Height
	return planned.FromRevision != planned.ToRevision && staleHaltHeight && !guardswitch.DisabledByTest("resync-halt-height")
}

// recordStart writes the resync to the status.
func (rs *resyncer) recordStart(ctx context.Context, ordinal int, planned *v1alpha1.Transition) error {
	err := rs.BeginTransitions(ctx, map[int]*v1alpha1.Transition{ordinal: planned})
	// If the revision changes, switch the StatefulSet to the OnDelete strategy (PinTemplate), so that a lost pod is not
	// recreated from its previous revision. The binary from before an upgrade must not open the new data.
	if err == nil && planned.FromRevision != planned.ToRevision {
		err = rs.ApplyWorkloadChanges(ctx, []workload.Update{{Ordinal: ordinal, Strategy: workload.PinTemplate}})
	}
	return err
}

// checkSafeToStop allows the stop of a validator in two states: it votes from a ready pod and the chain keeps its
// quorum without it, or its key has stopped voting. In any other state, the key votes although the pod does not work,
// so another process might have the key.
func (rs *resyncer) checkSafeToStop(observed *census.Census, validator *census.Validator, blocksLeft int64, stoppedVoting bool) error {
	err := plan.CheckResync(rs.session.Network, observed, validator, blocksLeft)
	if err != nil || observed.IsHalted() || guardswitch.DisabledByTest("resync-quorum") {
		return err
	}
	// A node that has just started might not be voting yet, which must not be taken as evidence of damaged data.
	if stoppedVoting && validator.SetEntry != nil && gate.IsFreshlyRestarted(observed, validator.Pod, plan.RestartTime(rs.session.Network)) {
		return fault.New(fault.Refused, "the pod of %s is still starting, and may sign again with its data", observed.DisplayName(validator.Ordinal)).
			WithAdvice("if it does not sign within %s of its start, %s", plan.RestartTime(rs.session.Network), remedy.RunCommandAgain)
	}
	votedLast := len(observed.Commits) > 0 && observed.Commits[len(observed.Commits)-1].Voted(validator.Identity.Address)
	votesFromOwnPod := votedLast && (workload.IsReady(validator.Pod) || observed.IsDownButCovered(*validator))
	// A validator that has just restarted, or has voted nil, does not count as signing yet. A resync that began now
	// would get no JailHeight, and so would not return to the previous data in time to avoid a jailing. So wait until
	// the validator signs.
	signsIrregularly := observed.SignedRecently(validator.Identity.Address) && !observed.IsSigning(*validator)
	if !stoppedVoting && (!votesFromOwnPod || signsIrregularly) {
		return fault.New(fault.Refused, "the key of %s has voted within the last %d blocks, but does not sign from a ready pod",
			observed.DisplayName(validator.Ordinal), plan.UnsignedBlocksBeforeHandover).
			WithAdvice("if that continues, find and %s", remedy.StopSigner.WithText("stop the other process that has the key"))
	}
	return plan.CheckRestart(rs.session.Network, observed, validator.Ordinal)
}
