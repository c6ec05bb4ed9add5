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
// upgrade's height, and a follower (a non-validator node) once it has synced. A transition is the record of a node's
// unfinished work in the ValidatorNetwork's status.

// verifyUpgradedNodes makes one poll of that verification. laggingNodes are the nodes that do not have the new binary
// yet. Once the chain runs again, the upgrade waits only briefly for nodes that lag or crash.
func (w *waiter) prove(ctx context.Context, observed *Facts, laggingNodes roster.Ordinals) (_ step.Outcome, err error) {
	upgraded := slices.DeleteFunc(w.scope.Without(laggingNodes), func(o int) bool { return !observed.Units.Each[o].Asked })
	nodesToVerify := slices.DeleteFunc(slices.Clone(upgraded), func(o int) bool {
		return w.late && !w.pending(o) && w.replaced[o] == 0
	})
	startErr := w.proof.Watch(ctx, observed.Units, nodesToVerify)
	snapshot, err := w.gate.Census(ctx)
	if err != nil && !fault.Is(err, fault.Transient) && startErr == nil {
		return step.Outcome{}, err
	}
	halted := err != nil || snapshot.Height <= w.record.Height+1
	note := w.gate.Reconnect(ctx, observed.Units, transitions(w.s.Network), w.stopped && !observed.Outside, w.effects)
	if halted {
		haltOutcome := w.whileHalted(ctx, observed, nodesToVerify, w.gate.Reconnecting())
		return step.Outcome{Waiting: joinNotes(haltOutcome.Waiting, note), Failure: cmp.Or(startErr, haltOutcome.Failure)}, nil
	}
	w.haltedSince, w.haltCause = time.Time{}, census.Diagnosis{}
	w.next.release = slices.DeleteFunc(laggingNodes.Without(w.released), func(o int) bool {
		return !w.handovers.AwaitsRelease(o, observed.Units.Each[o])
	})
	if len(w.next.release) > 0 {
		return step.Done(), nil
	}
	done, waiting := w.countSignatures(ctx, snapshot, observed, nodesToVerify, laggingNodes)
	if err := w.confirm(ctx, snapshot, nodesToVerify.Without(w.next.unproven)); err != nil {
		return w.failOn(err)
	}
	w.counted = w.next
	return step.DoneIf(done, joinNotes(waiting, note)), nil
}

// confirmChainHistory checks that the verified nodes are on the same chain as before the upgrade, and that this chain
// has applied the upgrade.
func (w *waiter) confirm(ctx context.Context, snapshot *census.Census, verified roster.Ordinals) error {
	for _, o := range verified {
		if err := w.gate.Baselines.CompareChain(ctx, snapshot, o); err != nil {
			return err
		}
	}
	if w.confirmed || w.next.signing == 0 && !w.next.done {
		return nil
	}
	err := confirmApplied(ctx, w.s, snapshot, &w.record)
	w.confirmed = err == nil
	return err
}

// failIfPermanent ends the wait for an error that no further poll can change.
func (w *waiter) failOn(err error) (step.Outcome, error) {
	if errors.Is(err, errNotApplied) {
		return step.Failed(err), nil
	}
	return w.gate.Baselines.Outcome(err)
}

// dataLossAdvice returns the advice for an error that shows a loss of chain data or a different chain history. It is
// empty for any other error.
func (run *deployment) dataLossRemedy(err error) remedy.Advice {
	if errors.Is(err, errNotApplied) {
		return gate.OtherHistoryAdvice
	}
	return run.gate.Baselines.Remedy(err)
}

// countSignatures sorts the nodes of a running chain into verified and unverified nodes. It reports whether the wait is
// over, and otherwise what the run is waiting for.
func (w *waiter) countSignatures(
	ctx context.Context, snapshot *census.Census, observed *Facts, nodesToVerify, laggingNodes roster.Ordinals,
) (done bool, waiting string) {
	w.next.unproven, w.next.missed = laggingNodes,
		w.describe(observed, slices.DeleteFunc(slices.Clone(laggingNodes), func(ordinal int) bool {
			return w.late || !w.isRequired(ordinal)
		}))
	waitingFor, mayBeStarting := w.describe(observed, laggingNodes), false
	w.proof.Observe(ctx, snapshot, nodesToVerify, w.gate.Pending)
	for _, ordinal := range nodesToVerify {
		validator := snapshot.Get(ordinal)
		remainingStep := w.proof.Missing(snapshot, ordinal, "", w.record.Height)
		if validator == nil || validator.Member == nil {
			w.unbonded = w.unbonded.And(roster.Ordinals{ordinal})
		}
		if unit := snapshot.Units.Each[ordinal]; remainingStep == "" && w.needsNewBinary(ordinal, unit) {
			remainingStep = "to get the new binary"
		}
		if remainingStep == "" {
			if validator != nil && validator.Member != nil && !roster.IsFurther(ordinal) {
				w.next.signing++
			}
			continue
		}
		waitingFor, w.next.unproven = append(waitingFor, snapshot.Title(ordinal)+" "+remainingStep),
			w.next.unproven.And(roster.Ordinals{ordinal})
		if w.isRequired(ordinal) {
			w.next.missed = append(w.next.missed, waitingFor[len(waitingFor)-1])
		}
		if w.leftAtHeight(snapshot, observed, ordinal) {
			w.next.stuck = append(w.next.stuck, ordinal)
		} else if w.mayBeMigrating(ctx, observed, ordinal) {
			mayBeStarting = true
		}
	}
	if mayBeStarting {
		w.stragglersSince = time.Time{}
	} else if w.stragglersSince.IsZero() {
		w.stragglersSince, w.stragglersSinceHeight = time.Now(), snapshot.Height
	}
	overdue := !mayBeStarting && w.waitedEnough(snapshot)
	w.next.done = overdue || len(waitingFor) == len(laggingNodes) && !w.awaitsAny(observed, laggingNodes)
	return w.next.done, fault.Several(waitingFor)
}

// isAnyWorthAwaiting reports whether any node below the height is worth a short wait. A validator always is. A follower
// is if it has missed only the last few blocks, because it halts as soon as it has reconnected to its restarted peers.
// A follower that is down or far behind is left to the periodic reconciliation.
func (w *waiter) awaitsAny(observed *Facts, laggingNodes roster.Ordinals) bool {
	return !w.late && slices.ContainsFunc(laggingNodes, func(o int) bool {
		blocksBehind := w.record.Height - observed.Nodes[o].Height
		return !roster.IsFollower(o) || 0 < blocksBehind && blocksBehind <= census.Window
	})
}

// areUpgradedValidatorsSigning reports whether upgraded validators have just been seen to sign on a running chain.
func (w *waiter) othersSign() bool {
	return w.counted.signing > 0 && w.gate.Observed(w.gate.Patience.ReadyPoll) && !w.gate.Last.Halted()
}

// hasWaitedEnough reports whether to stop waiting for the nodes that lag or crash.
func (w *waiter) waitedEnough(snapshot *census.Census) bool {
	blocksOtherWork := slices.ContainsFunc(network.InTransition(w.s.Network), func(o int) bool { return w.needsAnotherRun(snapshot, o) })
	return blocksOtherWork || time.Since(w.stragglersSince) >= w.stragglers.Floor &&
		snapshot.Height-w.stragglersSinceHeight >= w.stragglers.Blocks
}

// needsAnotherRun reports whether a validator misses blocks until another operation, such as a key rotation, is
// finished. The upgrade must then end soon, because that operation needs the network's lock before the validator is
// jailed.
func (w *waiter) needsAnotherRun(snapshot *census.Census, ordinal int) bool {
	pendingWork, validator, unit := w.gate.Pending(ordinal), snapshot.Get(ordinal), snapshot.Units.Each[ordinal]
	switch {
	case pendingWork.Stalled != "" || validator == nil || validator.Member == nil:
	case pendingWork.ToCluster != "": // the validator is moving to another cluster, and only that move may approve the key in its Secret
		return w.withheld[ordinal] != ""
	case pendingWork.Kind == v1alpha1.TransitionRotate:
		runsNewKey := validator.Node != nil && validator.Node.Address == pendingWork.ToKey
		return !pendingWork.RemoteSigner && runsNewKey && validator.Identity.Address != pendingWork.ToKey
	case transition.Of(pendingWork).Trial:
		canRollBack := transition.Revertible(pendingWork) && !snapshot.Units.Shared(ordinal)
		return canRollBack && unit.Revision == pendingWork.ToRevision && workload.CrashLooping(unit.Pod)
	}
	return w.stoppedForResync(ordinal, unit)
}

// mayBeMigrating reports whether an unverified validator is worth the full timeout. A migration may take long, whereas
// waiting does not help a node that crashes or lacks its signer.
func (w *waiter) mayBeMigrating(ctx context.Context, observed *Facts, ordinal int) bool {
	if node, responds := observed.Nodes[ordinal]; roster.IsFollower(ordinal) && responds && node.Peers == 0 {
		return w.gate.Reconnecting()
	}
	otherTransition := network.Transition(w.s.Network, ordinal) != nil && !w.pending(ordinal)
	if w.proof.Trouble(ordinal) != "" || otherTransition {
		return false
	}
	required := w.isRequired(ordinal) || gate.Arriving(w.s, ordinal)
	return required && !w.waitsForNoSigner(ctx, ordinal, observed.Units.Each[ordinal].Pod)
}
