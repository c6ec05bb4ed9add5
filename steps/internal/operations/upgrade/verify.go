package upgrade

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file verifies the nodes whose pods an upgrade has replaced. A validator is verified once it signs above the
// upgrade's height, and a follower once it has synced.

// verifyUpgradedNodes checks once whether the upgraded nodes sign or have synced. laggingNodes are the nodes that do
// not have the new binary yet. Once the chain runs again, the upgrade waits only briefly for nodes that lag or crash.
func (w *actionWaiter) verifyUpgradedNodes(ctx context.Context, observed *Observation, laggingNodes roster.Ordinals) (_ step.PollResult, err error) {
	upgraded := slices.DeleteFunc(w.targetNodes.Without(laggingNodes), func(o int) bool { return !observed.NodeStates.ByOrdinal[o].ExpectsPod })
	nodesToVerify := slices.DeleteFunc(slices.Clone(upgraded), func(o int) bool {
		return w.onlyLateNodesRemain && !w.hasUpgradeTransition(o) && w.replacementCounts[o] == 0
	})
	startErr := w.verifier.CheckPods(ctx, observed.NodeStates, nodesToVerify)
	snapshot, err := w.runner.TakeCensus(ctx)
	if err != nil && !fault.HasCode(err, fault.Transient) && startErr == nil {
		return step.PollResult{}, err
	}
	halted := err != nil || snapshot.Height <= w.record.Height+1
	note := w.runner.Reconnect(ctx, observed.NodeStates, nodesBeingUpgraded(w.session.Network), w.getsNoBlocks && !observed.FromExternalNode, w.podActions)
	if halted {
		haltOutcome := w.pollWhileHalted(ctx, observed, nodesToVerify, w.runner.IsReconnecting())
		return step.PollResult{WaitingFor: joinNotes(haltOutcome.WaitingFor, note), Failure: cmp.Or(startErr, haltOutcome.Failure)}, nil
	}
	w.haltedSince, w.haltCause = time.Time{}, census.Diagnosis{}
	w.next.nodesAwaitingHandover = slices.DeleteFunc(laggingNodes.Without(w.resumedHandovers), func(o int) bool {
		return !w.handovers.AwaitsRelease(o, observed.NodeStates.ByOrdinal[o])
	})
	if len(w.next.nodesAwaitingHandover) > 0 {
		return step.Done(), nil
	}
	done, waiting := w.countSignatures(ctx, snapshot, observed, nodesToVerify, laggingNodes)
	if err := w.confirmChainHistory(ctx, snapshot, nodesToVerify.Without(w.next.unverifiedNodes)); err != nil {
		return w.failIfPermanent(err)
	}
	w.lastSignatureCheck = w.next
	return step.DoneIf(done, joinNotes(waiting, note)), nil
}

// confirmChainHistory checks that the verified nodes are on the same chain as before the upgrade, and that this chain
// has applied the upgrade.
func (w *actionWaiter) confirmChainHistory(ctx context.Context, snapshot *census.Census, verified roster.Ordinals) error {
	for _, o := range verified {
		if err := w.runner.Baselines.CheckSameHistory(ctx, snapshot, o); err != nil {
			return err
		}
	}
	if w.outcomeConfirmed || w.next.signingCount == 0 && !w.next.done {
		return nil
	}
	err := confirmApplied(ctx, w.session, snapshot, &w.record)
	w.outcomeConfirmed = err == nil
	return err
}

// failIfPermanent converts err into the result of a poll. The wait ends if no further poll can change the error.
func (w *actionWaiter) failIfPermanent(err error) (step.PollResult, error) {
	if errors.Is(err, errNotApplied) {
		return step.Failed(err), nil
	}
	return w.runner.Baselines.PollOutcome(err)
}

// dataLossAdvice returns the advice for an error that shows a loss of chain data or a different chain history. It is
// empty for any other error.
func (run *upgradeRun) dataLossAdvice(err error) remedy.Advice {
	if errors.Is(err, errNotApplied) {
		return gate.OtherHistoryAdvice
	}
	return run.runner.Baselines.AdviceFor(err)
}

// countSignatures sorts the nodes of a running chain into verified and unverified nodes. It reports whether the wait is
// over, and otherwise what the run is waiting for.
func (w *actionWaiter) countSignatures(
	ctx context.Context, snapshot *census.Census, observed *Observation, nodesToVerify, laggingNodes roster.Ordinals,
) (done bool, waiting string) {
	w.next.unverifiedNodes, w.next.unmetRequirements = laggingNodes,
		w.describeLaggingNodes(ctx, observed, slices.DeleteFunc(slices.Clone(laggingNodes), func(ordinal int) bool {
			return w.onlyLateNodesRemain || !w.isRequired(ordinal)
		}))
	waitingFor, mayBeStarting := w.describeLaggingNodes(ctx, observed, laggingNodes), false
	w.verifier.ObserveSignatures(ctx, snapshot, nodesToVerify, w.runner.PendingTransition)
	for _, ordinal := range nodesToVerify {
		validator := snapshot.Get(ordinal)
		remainingStep := w.verifier.UnmetRequirement(snapshot, ordinal, "", w.record.Height)
		if validator == nil || validator.SetEntry == nil {
			w.unbondedNodes = w.unbondedNodes.Union(roster.Ordinals{ordinal})
		}
		if state := snapshot.NodeStates.ByOrdinal[ordinal]; remainingStep == "" && w.needsNewBinary(ordinal, state) {
			remainingStep = "to get the new binary"
		}
		if remainingStep == "" {
			if validator != nil && validator.SetEntry != nil && !roster.IsAuxiliary(ordinal) {
				w.next.signingCount++
			}
			continue
		}
		waitingFor, w.next.unverifiedNodes = append(waitingFor, snapshot.DisplayName(ordinal)+" "+remainingStep),
			w.next.unverifiedNodes.Union(roster.Ordinals{ordinal})
		if w.isRequired(ordinal) {
			w.next.unmetRequirements = append(w.next.unmetRequirements, waitingFor[len(waitingFor)-1])
		}
		if w.isStuckAtHeight(snapshot, observed, ordinal) {
			w.next.stuckNodes = append(w.next.stuckNodes, ordinal)
		} else if w.mayBeMigrating(ctx, observed, ordinal) {
			mayBeStarting = true
		}
	}
	if mayBeStarting {
		w.lateNodesWaitStart = time.Time{}
	} else if w.lateNodesWaitStart.IsZero() {
		w.lateNodesWaitStart, w.lateNodesWaitHeight = time.Now(), snapshot.Height
	}
	overdue := !mayBeStarting && w.hasWaitedEnough(snapshot)
	w.next.done = overdue || len(waitingFor) == len(laggingNodes) && !w.isAnyWorthAwaiting(observed, laggingNodes)
	return w.next.done, fault.JoinClauses(waitingFor)
}

// isAnyWorthAwaiting reports whether any node below the height is worth a short wait. A validator is always worth it. A
// follower is worth it if it has missed only the last few blocks, because it halts as soon as it has reconnected to its
// restarted peers. A follower that is down or far behind is left to the periodic reconciliation.
func (w *actionWaiter) isAnyWorthAwaiting(observed *Observation, laggingNodes roster.Ordinals) bool {
	return !w.onlyLateNodesRemain && slices.ContainsFunc(laggingNodes, func(o int) bool {
		blocksBehind := w.record.Height - observed.Nodes[o].Height
		return !roster.IsFollower(o) || 0 < blocksBehind && blocksBehind <= census.CommitWindow
	})
}

// areUpgradedValidatorsSigning reports whether upgraded validators have just been seen to sign on a running chain.
func (w *actionWaiter) areUpgradedValidatorsSigning() bool {
	return w.lastSignatureCheck.signingCount > 0 && w.runner.HasRecentCensus(w.runner.Timeouts.ReadyPoll) && !w.runner.LastCensus.IsHalted()
}

// hasWaitedEnough reports whether to stop waiting for the nodes that lag or crash.
func (w *actionWaiter) hasWaitedEnough(snapshot *census.Census) bool {
	blocksOtherWork := slices.ContainsFunc(network.NodesInTransition(w.session.Network), func(o int) bool { return w.missesBlocksUntilAnotherRun(snapshot, o) })
	return blocksOtherWork || time.Since(w.lateNodesWaitStart) >= w.lateNodesLimit.MinDuration &&
		snapshot.Height-w.lateNodesWaitHeight >= w.lateNodesLimit.Blocks
}

// missesBlocksUntilAnotherRun reports whether a validator misses blocks until another operation, such as a key rotation, is
// finished. That operation needs the network's lock, which the upgrade holds. The upgrade must therefore end soon,
// before the validator is jailed.
func (w *actionWaiter) missesBlocksUntilAnotherRun(snapshot *census.Census, ordinal int) bool {
	pendingWork, validator, state := w.runner.PendingTransition(ordinal), snapshot.Get(ordinal), snapshot.NodeStates.ByOrdinal[ordinal]
	switch {
	case pendingWork.Stalled != "" || validator == nil || validator.SetEntry == nil:
	case pendingWork.ToCluster != "": // only the unfinished move to another cluster can approve the key in the Secret
		return w.keptPods[ordinal] != nil
	case pendingWork.Kind == v1alpha1.TransitionRotate:
		return !pendingWork.RemoteSigner && validator.Node != nil && validator.Node.Address != validator.Identity.Address
	case transition.TraitsOf(pendingWork).IsRollingRestart:
		canRollBack := transition.CanRollBack(pendingWork) && !snapshot.NodeStates.SharesStatefulSet(ordinal)
		return canRollBack && state.PodRevision == pendingWork.ToRevision && workload.IsCrashLooping(state.Pod)
	}
	return w.isStoppedForResync(ordinal, state)
}

// mayBeMigrating reports whether an unverified node might be running a store migration, and so is worth the full
// timeout. A migration may take long, whereas waiting does not help a node that crashes or lacks its signer.
func (w *actionWaiter) mayBeMigrating(ctx context.Context, observed *Observation, ordinal int) bool {
	if node, responds := observed.Nodes[ordinal]; roster.IsFollower(ordinal) && responds && node.Peers == 0 {
		return w.runner.IsReconnecting()
	}
	otherTransition := network.TransitionOf(w.session.Network, ordinal) != nil && !w.hasUpgradeTransition(ordinal)
	if w.verifier.PodProblem(ordinal) != "" || otherTransition {
		return false
	}
	required := w.isRequired(ordinal) || gate.AwaitsIncomingKey(w.session, ordinal)
	return required && !w.waitsForNonexistentSigner(ctx, ordinal, observed.NodeStates.ByOrdinal[ordinal].Pod)
}
