package upgrade

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file ends an upgrade, with success or with advice for the user. For each replaced pod, the ValidatorNetwork's
// status has a transition until the node is verified: it signs, or has synced, with the new binary. A transition that
// cannot continue without a user is marked as stalled. Reconcile is the periodic repair run.

// finish marks the upgrade as applied, and removes the transitions of the verified nodes. It fails if a required node
// (see isRequired) is unverified. last is the result of the final poll.
func (run *upgradeRun) finish(ctx context.Context, last nextAction) (deployResult, error) {
	run.record.Applied = true
	err := run.runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		if run.record.Name != "" {
			network.SetUpgradeRecord(vnet, run.record)
		}
		// Iterate over the status rather than over targetNodes, which lacks a validator that a scale-down has removed
		// meanwhile.
		for _, ordinal := range nodesBeingUpgraded(vnet).Without(last.unverifiedNodes) {
			network.CompleteTransition(vnet, last.nodeStates, ordinal)
		}
		for _, ordinal := range nodesBeingUpgraded(vnet) {
			if snapshot := run.runner.LastCensus; snapshot != nil && plan.IsTransitionObsolete(snapshot, ordinal, network.TransitionOf(vnet, ordinal)) {
				network.SetTransition(vnet, ordinal, nil)
			}
		}
	})
	if err == nil {
		err = run.runner.ReconnectOthers(ctx)
	}
	if err == nil {
		_, err = run.runner.PauseRollouts(ctx)
	}
	if err != nil {
		return deployResult{}, err
	}
	result := deployResult{Upgrade: run.upgrade(), SigningValidators: last.signingCount, ReplacedPods: len(run.replacementCounts),
		NodesNotUpgraded: last.unverifiedNodes, Skipped: run.record.Skipped}
	if len(last.unverifiedNodes) == 0 {
		return result, nil
	}
	if len(last.unmetRequirements) == 0 {
		notSyncedErr := fault.New(fault.TimedOut, "the node of %s has not synced with the new binary above height %d",
			run.runner.JoinNames(last.unverifiedNodes), run.record.Height).
			WithAdvice("%s", run.optionalNodeAdvice(ctx, last))
		// A stall is normally stored from the error that the run returns. The upgrade succeeds without these nodes, so
		// their stall must be stored here. StoreStalls returns the error that it was given, unless the status write
		// fails.
		if err := run.session.StoreStalls(ctx, step.NeedsUser(run.stallableNodes(last.unverifiedNodes), notSyncedErr)); !errors.Is(err, notSyncedErr) {
			return result, err
		}
		return result, nil
	}
	timeoutErr := fault.New(fault.TimedOut, "upgrade %q is applied at height %d, but the run timed out waiting for %s",
		run.record.Name, run.record.Height, fault.JoinClauses(last.unmetRequirements)).WithAdvice("%s", run.lateNodeAdvice(ctx, last))
	// Only some of these nodes can be marked as stalled, because a node below the height has no transition.
	return result, step.NeedsUser(run.stallableNodes(last.unverifiedNodes),
		fault.WithSubject(timeoutErr, fault.Subject{Validators: run.session.Layout.Names(last.unverifiedNodes)}))
}

// optionalNodeAdvice returns the advice for the first unverified node, if the upgrade requires none of them.
//
// A node is not required while it waits for its validator's key to be moved here from another ValidatorNetwork on the
// same chain. But the node must work by the time the key arrives. So if its new pod fails although its Secret passes
// the checks, it gets the same advice as a required node.
func (run *upgradeRun) optionalNodeAdvice(ctx context.Context, last nextAction) remedy.Advice {
	ordinal := last.unverifiedNodes[0]
	if run.hasUpgradeTransition(ordinal) && gate.AwaitsIncomingKey(run.session, ordinal) {
		problem := workload.StartupProblem(last.nodeStates.ByOrdinal[ordinal].Pod)
		if problem != "" && checkStartAllowed(ctx, run.session, ordinal) == nil {
			return remedy.New("%s; %s", problem, replacedPodAdvice(run.session.Layout.Name(ordinal)))
		}
	}
	return plan.PendingUpgradeAdvice(run.session.Network, run.session.Layout, ordinal)
}

// replacedPodAdvice returns the advice for a node that does not work with the pod that an upgrade has given it.
func replacedPodAdvice(name string) remedy.Advice {
	return remedy.New("its pod was replaced, and reconcile proves it once it works; if its log shows damaged data, run %s; otherwise %s, and run: %s",
		remedy.Resync(name), remedy.FixNode.WithText("fix the cause"), remedy.Upgrade())
}

// lateNodeAdvice returns the advice for the first required node that is still unverified although the upgrade is
// applied.
func (run *upgradeRun) lateNodeAdvice(ctx context.Context, last nextAction) remedy.Advice {
	ordinal := last.unverifiedNodes[max(0, slices.IndexFunc(last.unverifiedNodes, run.isRequired))]
	// Prefer a node with a transition, because a stalled transition blocks the repair of every other node.
	if stallable := run.stallableNodes(last.unverifiedNodes); slices.ContainsFunc(stallable, run.isRequired) {
		ordinal = stallable[slices.IndexFunc(stallable, run.isRequired)]
	}
	advice := remedy.New("if that node cannot reach the height, run %s; otherwise %s, and once it halts there, reconcile upgrades it, or run: %s",
		remedy.Resync(run.session.Layout.Name(ordinal)), remedy.FixNode.WithText("fix it"), remedy.Upgrade())
	switch pendingWork, pod := run.runner.PendingTransition(ordinal), last.nodeStates.ByOrdinal[ordinal].Pod; {
	case run.unreachableClusterNodes.Has(ordinal):
		advice = remedy.New("when that cluster responds, reconcile upgrades its nodes, or run: %s", remedy.Upgrade())
	case pendingWork.AwaitsRelease() && pendingWork.Stalled != "":
		advice = remedy.New("its node has no signer until its handover continues: %s", network.AdviceFromMessage(run.session.Network, pendingWork.Stalled))
	case workload.UnpullableImage(pod) != "":
		advice = remedy.New("%s; reconcile then completes the upgrade, or run: %s",
			workload.PullFailureAdvice(workload.UnpullableImage(pod)), remedy.Upgrade())
	case last.stuckNodes.Has(ordinal):
		advice = cmp.Or(run.failedPeersAdvice(ctx),
			remedy.New("its node has the new binary, but stays at the height; check its log, and if its app hash differs, replace its data: %s",
				remedy.Resync(run.session.Layout.Name(ordinal))))
	case !run.hasUpgradeTransition(ordinal) && workload.LastExit(pod) != nil && !workload.IsReady(pod): // repeating the upgrade would not help
		advice = cmp.Or(run.missingKeyAdvice(ctx, last.unverifiedNodes),
			remedy.New("its node fails below the height; %s, and reconcile upgrades it, or replace its data: %s",
				remedy.FixNode.WithText("fix the cause"), remedy.Resync(run.session.Layout.Name(ordinal))))
	case run.hasUpgradeTransition(ordinal):
		advice = cmp.Or(run.missingKeyAdvice(ctx, last.unverifiedNodes), replacedPodAdvice(run.session.Layout.Name(ordinal)))
	default:
		advice = cmp.Or(run.missingKeyAdvice(ctx, last.unverifiedNodes), advice)
	}
	return advice
}

// stallableNodes returns those of the given nodes that can be marked as stalled: they have a transition of this
// upgrade, and their Kubernetes cluster is reachable.
func (run *upgradeRun) stallableNodes(ordinals roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return !run.hasUpgradeTransition(o) || run.unreachableClusterNodes.Has(o) })
}

// handleFailure adds advice to the error of an upgrade that has timed out, and marks its transitions as stalled.
// Reconcile continues every transition that is not stalled. Without the mark, it would take the network's lock again,
// and repeat the same long wait.
func (run *upgradeRun) handleFailure(ctx context.Context, cause error) error {
	if !fault.HasCode(cause, fault.TimedOut) || ctx.Err() != nil {
		return cause
	}
	if advice := run.dataLossAdvice(cause); !advice.IsEmpty() {
		return step.NeedsUser(run.stallableNodes(run.targetNodes), fault.New(fault.TimedOut, "%s has stopped: %w",
			Describe(run.record.Name, run.record.Height), cause).WithAdvice("%s", advice))
	}
	if !run.started && len(run.nodesBehindAppliedUpgrade) > 0 { // another run would only wait again
		cause = fault.New(fault.TimedOut, "%w", cause).
			WithAdvice("%s; reconcile upgrades it once it halts; if it makes no progress, restart it: %s",
				remedy.FixNode.WithText("check its node's log and peers"), remedy.Roll(run.session.Layout.Name(run.nodesBehindAppliedUpgrade[0])))
	}
	if err := run.markAppliedIfPassed(ctx); err != nil || !run.started {
		return cmp.Or(err, cause)
	}
	nextStep := remedy.New("nothing is rolled back, because the previous binary cannot continue; %s and run %s, or, if the image is wrong: %s",
		remedy.FixNode.WithText("fix the cause"), remedy.Upgrade(), remedy.UpgradeTo("IMAGE"))
	switch {
	case errors.Is(cause, errTemplateReverted):
		nextStep = remedy.New("suspend that tool, or %s; then run: %s", hazard.SelfHealAdvice, remedy.Upgrade())
	case run.failedDoubleSignCheck:
		nextStep = remedy.New("set double_sign_check_height to 0 in the nodes' settings, then run: %s", remedy.Upgrade())
	case len(run.keptPods) > 0 && (run.haltCause.Reason == census.CauseMissedUpgrade || run.haltCause.Reason == census.CauseUnknown):
		nextStep = cmp.Or(run.missingKeyAdvice(ctx, run.targetNodes), run.keptPodAdvice())
	case run.haltCause.Reason == census.CausePeersFailed:
		nextStep = run.haltCause.FullAdvice()
	case run.hasHaltedAfterUpgrade():
		nextStep = cmp.Or(run.missingKeyAdvice(ctx, run.targetNodes),
			remedy.New("the chain has passed the upgrade and halted later; find the cause with: %s",
				remedy.Doctor()))
	case run.haltCause.Reason == census.CauseNoPeers:
		nextStep = cmp.Or(run.missingKeyAdvice(ctx, run.targetNodes),
			remedy.New("if the validators have sentries, those need the new binary too; %s", nextStep))
	default:
		nextStep = cmp.Or(run.missingKeyAdvice(ctx, run.targetNodes), nextStep)
	}
	return step.NeedsUser(run.stallableNodes(run.targetNodes),
		fault.New(fault.TimedOut, "after upgrade %q at height %d", run.record.Name, run.record.Height).
			Wrap(cause).WithAdvice("%s", nextStep))
}

// keptPodAdvice returns the first refusal that keeps a node on the previous binary. On a halted chain, the upgrade
// restarts that node, and not a roll.
func (run *upgradeRun) keptPodAdvice() remedy.Advice {
	refusal := run.keptPods[slices.Min(slices.Collect(maps.Keys(run.keptPods)))]
	return fault.Message(refusal).MapCommands(func(command remedy.Command) remedy.Advice {
		if command.HasSameTypeAndName(remedy.Roll()) {
			return remedy.Upgrade().Advice()
		}
		return command.Advice()
	})
}

// hasHaltedAfterUpgrade reports whether the chain has halted well above the upgrade's height. Repeating the upgrade
// would not help then.
func (run *upgradeRun) hasHaltedAfterUpgrade() bool {
	snapshot := run.runner.LastCensus
	return snapshot != nil && snapshot.IsHalted() && run.highestBlock > run.record.Height+census.CommitWindow
}

// markAppliedIfPassed marks the newest started upgrade as applied if the chain has passed its height. Suppose that the
// chain halts again later, for another cause. The user then needs the recover command, and that command refuses to run
// while an upgrade lacks this mark.
func (run *upgradeRun) markAppliedIfPassed(ctx context.Context) error {
	if snapshot := run.runner.LastCensus; snapshot != nil && len(snapshot.SyncedNodes()) > 0 {
		run.highestBlock = max(run.highestBlock, snapshot.Height)
	}
	started := run.session.Network.Status.Upgrades
	margin := int64(census.CommitWindow)
	// The chain must be some blocks above the upgrade's height. If this run's own upgrade has not started, the newest
	// record belongs to an earlier upgrade. This is the last chance to mark that earlier upgrade, so one block is
	// enough.
	if !run.started {
		margin = 1
	}
	if len(started) == 0 || started[0].Applied || run.highestBlock <= started[0].Height+margin {
		return nil
	}
	previous := *started[0].DeepCopy()
	// Omit the mark only if the chain reports that it has passed the height without the upgrade. A failed query is
	// ignored: if all nodes have failed since the upgrade, no query can succeed, but the recover command still needs
	// the mark.
	if errors.Is(confirmApplied(ctx, run.session, run.runner.LastCensus, &previous), errNotApplied) && run.runner.LastCensus.Height > previous.Height {
		return nil
	}
	previous.Applied = true
	return run.runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.SetUpgradeRecord(vnet, previous) })
}

// isRequired reports whether the upgrade fails unless this node is verified. A validator whose key has moved to another
// ValidatorNetwork is not required. A follower is required once the upgrade has replaced its pod.
func (run *upgradeRun) isRequired(ordinal int) bool {
	if roster.IsFollower(ordinal) {
		return run.hasUpgradeTransition(ordinal)
	}
	member := network.RosterEntryOf(run.session.Network, ordinal)
	if member != nil && chain.Status(member.State) == chain.Bonded && run.replacementCounts[ordinal] > 0 {
		return true // a bonded validator whose pod this run has replaced is required even if it is being removed
	}
	return run.session.DesiredNodes().Has(ordinal) && (member == nil || chain.Status(member.State) != chain.Moved)
}
