package rotate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// This file changes a validator's consensus key on the chain. The rotation is already recorded in the
// ValidatorNetwork's status as a pending Transition, with the old key in FromKey and the new key in ToKey.

// lastBlockOfOldKey describes the wait between a rotation's transaction and the restart of the pod.
const lastBlockOfOldKey = "the old key's last block"

// changeOnChain registers the new key of a pending rotation with the chain, and returns once the old key has signed its
// last block. timeout bounds the wait for that block. With a remote signer it also waits until the user has swapped the
// signers.
func (rot *rotation) changeOnChain(ctx context.Context, ordinal int, timeout step.WaitLimit) (message string, err error) {
	pending, displayName := rot.PendingTransition(ordinal), rot.session.Layout.DisplayName(ordinal)
	message = fmt.Sprintf("the chain has consensus key %s for %s", pending.ToKey, displayName)
	if err := staking.AwaitTx(ctx, rot.session, ordinal); err != nil {
		return "", err
	}
	var receipt chain.Receipt
	if !rot.chainHasNewKey(ctx, ordinal) {
		receipt, err = rot.sendOrAbandon(ctx, ordinal)
		if err != nil || rot.PendingTransition(ordinal) == nil {
			return "", err
		}
	}
	if receipt.Sent {
		message = fmt.Sprintf("%s signs with key %s from height %d", displayName, pending.ToKey, receipt.Effective)
		rot.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventKeyRotated,
			fmt.Sprintf("%s: the chain uses consensus key %s from height %d (transaction %s)", displayName, pending.ToKey, receipt.Effective, receipt.Hash))
		err = rot.awaitHeight(ctx, lastBlockOfOldKey, receipt.Effective-1, timeout)
	} else {
		err = rot.awaitSetWithoutOldKey(ctx, ordinal, timeout)
	}
	if err != nil {
		return "", err
	}
	if err := rot.recordRotated(ctx, ordinal); err != nil {
		return "", err
	}
	// Wait for the swap only if both the old and the new key are in remote signers. A node that still has a local key
	// does not listen for a remote signer until it is restarted.
	if pending.RemoteSigner && network.RosterEntryOf(rot.session.Network, ordinal).RemoteSigner {
		err = rot.awaitSignerSwap(ctx, ordinal)
	}
	return message, err
}

// recordRotated records in the status that the chain has the new key. It also recomputes the height at which the
// validator would be jailed for downtime.
//
// That height was first computed when the rotation was recorded, as if the validator missed every block from then on.
// But the validator keeps signing until the chain switches to the new key. If the run has waited 50 blocks for that
// switch, the first value is 50 blocks too low.
func (rot *rotation) recordRotated(ctx context.Context, ordinal int) error {
	pending := rot.PendingTransition(ordinal)
	if pending.JailHeight > 0 {
		if height, blocksLeft, err := rot.blocksUntilJail(ctx, ordinal); err != nil {
			rot.session.Log.Warn("the jail deadline from before the rotation stays", "validator", rot.session.LogID(ordinal), "error", err)
		} else if height > pending.Height {
			pending.Height, pending.JailHeight = height, height+blocksLeft
		}
	}
	return rot.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) {
		network.EnsureRosterEntry(vnet, ordinal).Address = pending.ToKey
		network.SetTransition(vnet, ordinal, pending)
	})
}

// blocksUntilJail returns the chain's height, and how many blocks the validator may miss after that height. The chain
// may count the missed blocks under either key, so the smaller number applies. Both results are 0 if the chain does not
// jail for downtime.
func (rot *rotation) blocksUntilJail(ctx context.Context, ordinal int) (height, blocks int64, err error) {
	limiter, ok := rot.session.Adapter.(chain.DowntimeLimiter)
	if !ok {
		return 0, 0, nil
	}
	pending, operator := rot.PendingTransition(ordinal), network.RosterEntryOf(rot.session.Network, ordinal).Operator
	id := chain.Identity{Operator: operator, Address: pending.ToKey}
	record, errRecord := rot.session.Adapter.Record(ctx, id)
	blocksWithNewKey, errNew := limiter.MissableBlocks(ctx, id)
	blocksWithOldKey, errOld := limiter.MissableBlocks(ctx, chain.Identity{Operator: operator, Address: pending.FromKey})
	if blocksWithNewKey < 0 { // the chain does not count missed blocks
		return 0, 0, nil
	}
	return record.Height, min(blocksWithNewKey, blocksWithOldKey), errors.Join(errRecord, errNew, errOld)
}

// chainHasNewKey reports whether the chain is known to have the rotation's new key.
func (rot *rotation) chainHasNewKey(ctx context.Context, ordinal int) bool {
	entry, pending := network.RosterEntryOf(rot.session.Network, ordinal), rot.PendingTransition(ordinal)
	if entry.Address == pending.ToKey {
		return true
	}
	record, err := rot.session.Adapter.Record(ctx, chain.Identity{Operator: entry.Operator, Address: entry.Address})
	return err == nil && record.Address == pending.ToKey
}

// runsNewKey reports whether a new pod has loaded the new key already. The validator then signs nothing until
// the chain has that key, and needs no further restart.
func (rot *rotation) runsNewKey(ctx context.Context, ordinal int) bool {
	pending := rot.PendingTransition(ordinal)
	workloads, err := rot.session.Workload.List(ctx)
	if err != nil || pending.RemoteSigner {
		return false
	}
	// A node loads its key only at startup, so the pod from before the rotation cannot have the new key.
	if gate.OldPodStillExists(workloads.ByOrdinal[ordinal], pending) || guardswitch.DisabledByTest("rotation-after-a-lost-pod") {
		return false
	}
	node, responds := rot.NodeStatuses(ctx, nil, roster.Ordinals{ordinal})[ordinal]
	return responds && node.Address == pending.ToKey
}

// unrecordedTxBlocks is the number of blocks to wait for a transaction that is not recorded, because a user may have
// broadcast it.
const unrecordedTxBlocks = 10

// sendOrAbandon sends the rotation transaction. If the key is not going to change, it removes the pending rotation from
// the status instead.
func (rot *rotation) sendOrAbandon(ctx context.Context, ordinal int) (chain.Receipt, error) {
	pending := rot.PendingTransition(ordinal)
	_, canRotate := rot.session.Adapter.(chain.KeyRotator)
	key, usesRemoteSigner, err := precondition.ReadSecretKey(ctx, rot.session, ordinal)
	if err != nil {
		return chain.Receipt{}, err
	}
	secretChanged := key != pending.ToKey || usesRemoteSigner != pending.RemoteSigner
	// If this run only finishes an earlier run's rotation, no user is present to sign a transaction offline or to swap
	// the remote signers.
	needsUserButUnattended := rot.ResumesEarlierRun && (pending.RemoteSigner || rot.session.Network.Spec.Keys.Offline)
	if !canRotate || secretChanged || needsUserButUnattended {
		return chain.Receipt{}, rot.abandonUnlessKeyChanged(ctx, ordinal)
	}
	// The key change takes the validator down until its pod has restarted. So first wait until the chain would keep its
	// quorum without this validator. That wait is pointless if the old key has already stopped signing.
	oldKeyIsUnused := func(ctx context.Context) bool {
		return rot.chainHasNewKey(ctx, ordinal) || rot.runsNewKey(ctx, ordinal)
	}
	if err := rot.AwaitQuorumWithout(ctx, ordinal, oldKeyIsUnused); err != nil {
		return chain.Receipt{}, err
	}
	var receipt chain.Receipt
	if !oldKeyIsUnused(ctx) {
		err = rot.checkCanFinish(ctx, ordinal)
	}
	if err == nil {
		receipt, err = sendRotationTx(ctx, rot.session, ordinal)
	}
	rejected := fault.HasCode(err, fault.Chain) || fault.HasCode(err, fault.Refused) ||
		fault.HasCode(err, fault.Config) || fault.HasCode(err, fault.SignatureRequired)
	if rejected {
		if abandonErr := rot.abandonUnlessKeyChanged(ctx, ordinal); abandonErr != nil || rot.PendingTransition(ordinal) == nil {
			return receipt, errors.Join(err, abandonErr)
		}
		return receipt, nil // abandon has kept the rotation, so an earlier transaction has already rotated the key
	}
	return receipt, err
}

// checkCanFinish is the last check before the transaction, which cannot be taken back. Much may have changed since the plan.
func (rot *rotation) checkCanFinish(ctx context.Context, ordinal int) error {
	if !rot.HasRecentCensus(rot.Timeouts.ReadyPoll) {
		if _, err := rot.TakeCensus(ctx, ordinal); err != nil {
			return err
		}
	}
	if rot.LastCensus.IsHalted() { // a pending transaction would block every repair of the node
		return fault.New(fault.Refused, "the key of %s is not rotated, because the chain is halted", rot.session.Layout.DisplayName(ordinal)).
			WithAdvice("%s, and find the cause of the halt with: %s", remedy.RestoreKey.WithText("restore the old key in the Secret"), remedy.Doctor())
	}
	return rot.CheckStop(ctx, precondition.KeyChange, rot.LastCensus.NodeStates, ordinal)
}

// sendRotationTx sends the transaction that registers the consensus key in a validator's Secret with the chain.
func sendRotationTx(ctx context.Context, s *step.Session, ordinal int) (chain.Receipt, error) {
	rotator, ok := s.Adapter.(chain.KeyRotator)
	if !ok {
		return chain.Receipt{}, fault.New(fault.Config, "adapter %s does not support consensus key rotation", s.Network.Spec.Chain.Adapter)
	}
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return chain.Receipt{}, err
	}
	signingKeys, err := staking.SigningKeys(ctx, s, keysByOrdinal[ordinal])
	if err != nil {
		return chain.Receipt{}, err
	}
	sender := staking.NewSender(s, ordinal)
	receipt, err := sender.Transact(ctx, signingKeys, v1alpha1.TxRotate, func(origin chain.Origin) (chain.Receipt, error) {
		return rotator.Rotate(ctx, chain.OperatorRequest{Keys: signingKeys, Origin: origin})
	})
	// If the transaction's outcome cannot be recorded, only log a warning, because an error would delay the restart of
	// the pod. The next run looks the outcome up.
	noOtherStatusChange := func(*v1alpha1.ValidatorNetwork) bool { return false }
	if err := sender.Close(ctx, noOtherStatusChange); err != nil {
		s.Log.Warn("cannot record the outcome of the transaction", "validator", s.LogID(ordinal), "error", err)
	}
	return receipt, err
}

// abandonUnlessKeyChanged gives up a pending rotation if that is still possible. An interrupted run may already have sent the rotation
// transaction, so there are three outcomes:
//   - The chain still has the old key. The rotation is removed from the status.
//   - The chain has the new key. The rotation stays in the status, and the result is nil.
//   - The transaction's outcome is unknown. The rotation stays, and the error marks it as needing the user's attention.
func (rot *rotation) abandonUnlessKeyChanged(ctx context.Context, ordinal int) error {
	if err := staking.AwaitTx(ctx, rot.session, ordinal); err != nil {
		return err
	}
	if tx := network.InFlightTxOf(rot.session.Network, ordinal); tx != nil && tx.Kind == v1alpha1.TxRotate {
		return step.NeedsUser(roster.Ordinals{ordinal}, staking.PendingTxError(rot.session, ordinal))
	}
	var rotated bool
	timeout := step.WaitLimit{Blocks: 2 * unrecordedTxBlocks, MinDuration: time.Minute}
	err := rot.session.WaitOnBlocks(ctx, "a rotation that may have been sent",
		timeout, rot.Timeouts.ReadyPoll, func(ctx context.Context, monitor *step.BlockMonitor) (step.PollResult, error) {
			entry, pending := network.RosterEntryOf(rot.session.Network, ordinal), rot.PendingTransition(ordinal)
			record, err := rot.session.Adapter.Record(ctx, chain.Identity{Operator: entry.Operator, Address: entry.Address})
			rotated = record.Address == pending.ToKey
			// A halted chain does not show what a user has broadcast, but only a user with offline keys has got a transaction to sign.
			staysUnchanged := monitor.IsIdle() || monitor.IsHaltSuspected() && !rot.session.Network.Spec.Keys.Offline
			done := err == nil && (rotated || monitor.BlockCount() >= unrecordedTxBlocks || staysUnchanged)
			return step.DoneIf(done, fmt.Sprintf("%d blocks without it", unrecordedTxBlocks)), err
		})
	if err != nil || rotated {
		return err
	}
	rot.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventRotationAbandoned,
		remedy.New("the chain still has the previous key of %s; restore that key in its Secret, or run: %s",
			rot.session.Layout.DisplayName(ordinal), remedy.Rotate(rot.session.Layout.Name(ordinal))).String())
	return rot.DropTransition(ctx, ordinal)
}

// awaitHeight waits until a chain node has the block at a height.
func (rot *rotation) awaitHeight(ctx context.Context, description string, height int64, timeout step.WaitLimit) error {
	return rot.session.WaitOnBlocks(ctx, description, timeout, time.Second, func(ctx context.Context, _ *step.BlockMonitor) (step.PollResult, error) {
		nodes, _ := rot.session.QueryNodeStatus(ctx, rot.session.DesiredValidators)
		for _, node := range nodes {
			if node.Height >= height {
				return step.Done(), nil
			}
		}
		return step.Waitingf("block %d", height), nil
	})
}

// awaitSetWithoutOldKey waits for the old key's last block if an earlier run has sent the transaction, so that its height
// is unknown. The staking record has the new key one block before the old key has finished signing. If the pod were
// deleted then, and the chain needed its vote, no process could ever sign that block.
//
// The wait ends if the pod from before the rotation is gone or unready, because only the restart can then make the validator sign.
func (rot *rotation) awaitSetWithoutOldKey(ctx context.Context, ordinal int, timeout step.WaitLimit) error {
	pending := rot.PendingTransition(ordinal)
	return rot.session.WaitOnBlocks(ctx, lastBlockOfOldKey, timeout, time.Second, func(ctx context.Context, _ *step.BlockMonitor) (step.PollResult, error) {
		workloads, err := rot.session.Workload.List(ctx)
		if err != nil {
			return step.PollResult{}, err
		}
		if state := workloads.ByOrdinal[ordinal]; !gate.OldPodStillExists(state, pending) || !workload.IsReady(state.Pod) {
			return step.Done(), nil
		}
		observed, err := rot.session.TakeCensus(ctx, census.Options{DesiredValidators: rot.session.DesiredValidators, UseNextBlockSet: true})
		if err != nil {
			return step.PollResult{}, err
		}
		_, needsOldKey := observed.ConsensusSet.Find(pending.FromKey)
		return step.DoneIf(!needsOldKey || pending.FromKey == pending.ToKey, fmt.Sprintf("block %d", observed.ConsensusSet.Height)), nil
	})
}

// awaitSignerSwap waits until the user has replaced the remote signer with a signer that has the new key.
func (rot *rotation) awaitSignerSwap(ctx context.Context, ordinal int) error {
	key, displayName := rot.PendingTransition(ordinal).ToKey, rot.session.Layout.DisplayName(ordinal)
	rot.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventSwapSigners,
		fmt.Sprintf("%s: permanently stop the signer with the old key, and start the signer with key %s", displayName, key))
	instructions := fmt.Sprintf("%s to sign with key %s: permanently stop its old signer, and start the signer with this key", displayName, key)
	return rot.AwaitUserAction(ctx, ordinal, instructions, func(ctx context.Context, _ *gate.PodActions) (step.PollResult, error) {
		observed, err := rot.TakeCensus(ctx, ordinal)
		// A jailed validator cannot sign, so do not wait for it. The pod's restart later shows which key its node has.
		return step.PollResult{Done: err == nil && (observed.SigningStreak(key) > 0 || observed.Get(ordinal).StakingRecord.Status == chain.Jailed)}, err
	})
}
