package handover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file implements the two halves of a handover, the move of a validator's consensus key to another signer. First
// the previous signer releases the key: it stops, and the key is seen not to vote for plan.UnsignedBlocksBeforeHandover
// blocks. Then the new signer starts, and its signatures are verified. The progress is recorded in the status as a
// pending Transition.

// signingState returns CometBFT's priv_validator_state.json for a key whose last signature is a precommit at the given
// height.
func signingState(height int64) string {
	return fmt.Sprintf(`{"height":"%d","round":0,"step":3}`, height)
}

// releaseKey stops the previous signer of a pending handover, waits until the key has stopped voting, and records the
// minimum signing height for the new signer. updateStatus makes further changes in the same write. In a handover
// between two ValidatorNetworks, this completes the source's part.
func (h *Handover) releaseKey(
	ctx context.Context, ordinal int, timeout step.WaitLimit, updateStatus func(vnet *v1alpha1.ValidatorNetwork, height int64),
) (height int64, err error) {
	pending, displayName, ordinals := h.PendingTransition(ordinal), h.session.Layout.DisplayName(ordinal), roster.Ordinals{ordinal}
	if pending.Pod != "" { // a pod has the private key; otherwise the previous signer is a remote signer
		if err := h.restartWithoutKey(ctx, ordinal); err != nil {
			return 0, err
		}
	}
	height, err = h.awaitRelease(ctx, ordinal, timeout)
	if err == nil && pending.Pod != "" {
		err = checkKeyNotRestored(ctx, h.session, ordinal)
	}
	pending = h.PendingTransition(ordinal)
	switch {
	case fault.HasCode(err, fault.Refused) && pending.Pod == "": // no pod was restarted, so the handover can simply be cancelled
		return 0, errors.Join(err, h.DropTransition(ctx, ordinal))
	case fault.HasCode(err, fault.Refused):
		return 0, step.NeedsUser(ordinals, err)
	case err != nil:
		return 0, err
	}
	pending.MinSigningHeight, pending.JailHeight = height, 0 // clear the jail deadline, because the user decides when the new signer starts
	message := fmt.Sprintf("the previous signer of %s stopped below height %d: give the new signer the key and the signing state %s, and start it",
		displayName, height, signingState(height))
	if pending.Side == plan.SideOut { // the key leaves this network, so nothing remains pending here
		pending, message = nil, releasedMessage(displayName, height).String()
	}
	err = h.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		network.RecordRemoteSigners(vnet, map[int]bool{ordinal: true})
		network.SetTransition(vnet, ordinal, pending)
		if pending == nil {
			network.MarkKeyMovedOut(vnet, ordinal) // mark the key as being in another network
		}
		updateStatus(vnet, height)
	})
	if err == nil {
		h.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventKeyReleased, message)
	}
	return height, err
}

// restartWithoutKey replaces the pod that has the private key. It cancels the handover if the chain needs that pod for
// its quorum.
func (h *Handover) restartWithoutKey(ctx context.Context, ordinal int) error {
	ordinals := roster.Ordinals{ordinal}
	h.session.Log.Info("restarting " + h.JoinNames(ordinals) + " without its private key")
	err := h.Stop(ctx, gate.StopRequest{Purpose: precondition.KeyChange, Nodes: ordinals})
	if fault.HasCode(err, fault.Refused) { // the validator still signs
		_, cancelErr := h.DropUnstartedTransitions(ctx, ordinals)
		err = errors.Join(err, cancelErr)
	}
	return err
}

// awaitRelease calls awaitSignerStopped. If the new pod has unexpectedly started from an edited pod template,
// awaitRelease restores the previous template and waits again.
//
// Suppose that the edited template were kept, and that it is broken. A pod without a key does not sign anyway, so
// nothing would reveal the problem. It would show only when the validator should sign again. By then the validator has
// missed many blocks, and might be about to be jailed.
func (h *Handover) awaitRelease(ctx context.Context, ordinal int, timeout step.WaitLimit) (height int64, err error) {
	height, err = h.awaitSignerStopped(ctx, ordinal, timeout)
	if !errors.Is(err, restart.ErrAccidentalRevision) {
		return height, err
	}
	if err := h.RestoreRevision(ctx, ordinal); fault.HasCode(err, fault.Refused) {
		// The cause of the refusal might be temporary, so report a timeout, which a later run retries.
		return 0, fault.New(fault.TimedOut, "%w", err)
	} else if err != nil {
		return 0, err
	}
	return h.awaitSignerStopped(ctx, ordinal, timeout)
}

// releasedMessage is the result of a handover in the source network.
func releasedMessage(displayName string, height int64) remedy.Advice {
	return remedy.New("%s released its key at height %d: put the key into the destination network's Secret, then run in that network: %s",
		displayName, height,
		remedy.Handover("NAME").WithParameter(operation.ParamSide, "in").WithParameter(operation.ParamMinSigningHeight, height).WithoutCallerFlags())
}

// releaseCommand returns the command that repeats a validator's pending handover.
func releaseCommand(s *step.Session, ordinal int) remedy.Command {
	return remedy.Handover(s.Layout.Name(ordinal)).WithParameter(operation.ParamSide, network.TransitionOf(s.Network, ordinal).Side)
}

// awaitSignerStopped waits until the previous pod is gone, the new pod has no private key, and the key has not voted
// for plan.UnsignedBlocksBeforeHandover blocks. It returns the chain's height at that moment.
func (h *Handover) awaitSignerStopped(ctx context.Context, ordinal int, timeout step.WaitLimit) (height int64, err error) {
	pending := h.PendingTransition(ordinal)
	retryCommand := releaseCommand(h.session, ordinal)
	var tracker voteTracker
	podHasNoKey := pending.Pod == ""
	err = h.WaitWithActions(ctx, "the previous signer to stop",
		timeout, time.Second, func(ctx context.Context, blockMonitor *step.BlockMonitor, podActions *gate.PodActions) (step.PollResult, error) {
			if h.IsUpgradeWaiting(ctx, blockMonitor) {
				return step.Failed(h.upgradeHaltError(ordinal)), nil
			}
			observed, err := h.TakeCensus(ctx, ordinal)
			if err != nil {
				return step.PollResult{}, err
			}
			// After this poll, start any pods that the StatefulSet controller holds back because an earlier pod is not
			// ready.
			podActions.StartDelayedPodsOf = observed.NodeStates
			validator, displayName := observed.Get(ordinal), observed.DisplayName(ordinal)
			if validator.Pod != nil && string(validator.Pod.UID) == pending.Pod && !guardswitch.DisabledByTest("handover-silence") {
				return step.Waiting("pod " + validator.Pod.Name + " to be gone"), nil
			}
			if pending.Pod != "" && h.HasAccidentalRevision(ordinal, observed.NodeStates.ByOrdinal[ordinal]) {
				return step.PollResult{}, restart.ErrAccidentalRevision
			}
			// If no validator of this network is synced, the blocks are read from a non-validator node or from a third
			// party's node (a witness, which the user lists in spec.chain.witnesses). Such a node might lag behind the chain.
			if len(roster.WithoutFollowers(observed.SyncedNodes())) == 0 && !guardswitch.DisabledByTest("witness-lag") {
				tracker.adjustForLag(observed.Commits, observed.Height, h.session.Now())
			}
			tracker.observe(observed.Commits, validator.Identity.Address, observed.Height)
			if !podHasNoKey {
				keyState := gate.ReadKeyState(ctx, h.session, validator.Pod)
				if keyState == gate.KeyLoaded {
					return step.PollResult{}, fault.New(fault.Refused,
						"the new pod of %s still has the private key: the kubelet serves a cached Secret, or the key was restored", displayName).
						WithAdvice("do not start the new signer; %s, then run: %s", remedy.FixNode.WithText("check the Secret"), retryCommand)
				}
				podHasNoKey = keyState.IsAssumedKeyless()
			}
			if tracker.votedAfterStop() && !guardswitch.DisabledByTest("handover-silence") {
				return step.PollResult{}, fault.New(fault.Refused,
					"the key of %s signed block %d, although its previous signer was gone at block %d: a new signer would double-sign",
					displayName, tracker.lastVoteHeight, tracker.signerGoneHeight).
					WithAdvice("do not start the new signer; %s, then run: %s", remedy.StopSigner.WithText("stop the process that signs"), retryCommand)
			}
			height = observed.Height
			blocksWithoutVote := tracker.blocksWithoutVote()
			// Count only blocks since the handover began. Suppose that the pod had stopped signing long before, and
			// that a standby signer with the same key takes over once the pod is gone. The earlier blocks have no
			// votes, but only new blocks can reveal the standby signer.
			if pending.Pod != "" {
				blocksWithoutVote = min(blocksWithoutVote, int(max(0, observed.Height-pending.Height)))
			}
			if blocksLeft := plan.UnsignedBlocksBeforeHandover - blocksWithoutVote; blocksLeft > 0 && !guardswitch.DisabledByTest("handover-silence") {
				return step.Waitingf("the key of %s to be silent for %d blocks (%d so far)%s", displayName, plan.UnsignedBlocksBeforeHandover,
					blocksWithoutVote, observed.WaitEstimateSuffix(blocksLeft)), nil
			}
			if tracker.mightBeLagging() {
				return step.Waiting("a witness to report a block from after the previous signer stopped"), nil
			}
			return step.DoneIf(podHasNoKey, "the new pod of "+displayName+" to report that it has no private key"), nil
		})
	return height, err
}

// upgradeHaltError returns the error with which a handover stops when the chain has halted for an upgrade, so that the
// upgrade can take the network's lock.
func (h *Handover) upgradeHaltError(ordinal int) error {
	return fault.New(fault.TimedOut, "the chain halted during the handover of %s, and an upgrade is pending", h.session.Layout.DisplayName(ordinal)).
		WithAdvice("do not start the new signer yet; the handover continues once the chain runs; find the command that resumes it with: %s",
			remedy.Doctor())
}

// restartWithKey restarts the destination's pod, which has run without the key so far.
func (h *Handover) restartWithKey(ctx context.Context, ordinal int) error {
	if h.PendingTransition(ordinal).Pod == "" {
		return nil
	}
	h.session.Log.Info("restarting " + h.session.Layout.Name(ordinal) + ", which gets the key")
	return h.Stop(ctx, gate.StopRequest{Purpose: precondition.KeyChange, Nodes: roster.Ordinals{ordinal}})
}

// awaitNewSigner waits until a remote signer has signed, if the handover has one.
func (h *Handover) awaitNewSigner(ctx context.Context, ordinal int) error {
	pending, displayName, ordinals := h.PendingTransition(ordinal), h.session.Layout.DisplayName(ordinal), roster.Ordinals{ordinal}
	if !pending.RemoteSigner {
		return nil
	}
	instructions := fmt.Sprintf("%s to sign: give its new signer the key and the signing state %s, and start it",
		displayName, signingState(pending.MinSigningHeight))
	var lastWarning string
	return h.AwaitUserAction(ctx, ordinal, instructions, func(ctx context.Context, podActions *gate.PodActions) (step.PollResult, error) {
		observed, err := h.TakeCensus(ctx, ordinal)
		if err != nil {
			return step.PollResult{}, err
		}
		validator := observed.Get(ordinal)
		if !observed.NodeStates.ByOrdinal[ordinal].ExpectsPod {
			return step.PollResult{}, step.NeedsUser(ordinals, fault.New(fault.Refused, "%s has no pod to which its new signer could connect", displayName).
				WithAdvice("start it: %s", remedy.Scale(len(h.session.DesiredValidators))))
		}
		replaced := validator.Pod != nil && string(validator.Pod.UID) != pending.Pod
		if replaced && validator.Node != nil && !validator.Node.MightUseKey(pending.ToKey) {
			return step.PollResult{}, step.NeedsUser(ordinals, fault.New(fault.Refused, "the new signer of %s has a different key: %s instead of %s",
				displayName, validator.Node.Address, pending.ToKey).
				WithAdvice("give the signer this validator's key, then run: %s", remedy.Handover(h.session.Layout.Name(ordinal))))
		}
		synced, _ := observed.IsSynced(validator)
		if failure := h.CheckNoUpgradeMissed(ctx, observed, ordinal); failure != nil {
			return step.Failed(failure), nil
		}
		// A validator outside the consensus set cannot sign, so it suffices that its node is synced.
		if observed.SigningStreakAbove(pending.ToKey, pending.MinSigningHeight) > 0 || (validator.SetEntry == nil && synced) {
			return step.Done(), nil
		}
		// A chain node exits while its signer is not connected, so its pod might be in a long CrashLoopBackOff by
		// now.
		h.ResetBackOff(ctx, observed, ordinal, podActions, func(warning remedy.Advice) {
			if warning.String() != lastWarning {
				lastWarning = warning.String()
				h.session.Warn(warning)
			}
		})
		return step.PollResult{}, nil
	})
}
