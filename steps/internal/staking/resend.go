package staking

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkRebroadcast returns nil if it is still safe to broadcast a pending transaction again. If the transaction was
// dropped from the mempool, the new broadcast changes the validator set later than planned. The safety checks are
// therefore repeated with the current state.
func (sender *Sender) checkRebroadcast(ctx context.Context, kind v1alpha1.TxKind) error {
	session := sender.session
	// The transactions of a batch are usually rebroadcast at the same time, so they share one snapshot of the pods and
	// the chain. The channel holds the last snapshot, and also acts as a mutex.
	snapshot := <-sender.lastSnapshot
	var err error
	if !snapshot.IsFresh() {
		snapshot, err = sender.takeSnapshot(ctx, kind)
	}
	// The check of a rotation reads the pods itself.
	if err == nil && kind != v1alpha1.TxRotate && sender.lag.mustWait(snapshot) {
		err = fault.New(fault.Transient, "the commits do not show yet whether %s signs", snapshot.DisplayName(sender.lag.ordinal))
	}
	sender.lastSnapshot <- snapshot
	if err != nil || guardswitch.DisabledByTest("resend-margin") {
		return err
	}
	if err := sender.requireUnchangedKey(ctx, kind); err != nil {
		return err
	}
	var stakePower int64
	if operation.Get(session.Common.Operation).Stakes {
		if stakePower, err = session.Adapter.Power(session.Network.Spec.Stake.Amount); err != nil {
			return err
		}
	}
	if err = plan.CheckResend(session.Network, snapshot, kind, sender.batch, stakePower); err != nil {
		session.Log.Info("the transaction is not sent again yet", "reason", step.ErrorLine(err))
	}
	return err
}

// takeSnapshot reads the current state of the pods and the chain. For an unstake, it also reads which inactive
// validators would take the free slots in the set.
func (sender *Sender) takeSnapshot(ctx context.Context, kind v1alpha1.TxKind) (*census.Census, error) {
	snapshot, err := sender.session.TakeCensus(ctx, census.Options{DesiredValidators: sender.session.DesiredValidators})
	if err == nil && kind == v1alpha1.TxUnstake {
		err = sender.session.ReadWaitingValidators(ctx, snapshot, plan.LeavingValidators(snapshot, sender.session.DesiredValidators))
	}
	if err != nil {
		return nil, err
	}
	return snapshot, nil
}

// requireUnchangedKey returns an error if the Secret of a key rotation has changed since the first broadcast. The
// transaction would then register a key that the validator's next pod does not have.
func (sender *Sender) requireUnchangedKey(ctx context.Context, kind v1alpha1.TxKind) error {
	session, ordinal := sender.session, sender.batch[0]
	rotation := network.TransitionOf(session.Network, ordinal)
	if kind != v1alpha1.TxRotate || rotation == nil || guardswitch.DisabledByTest("resend-with-a-changed-secret") {
		return nil
	}
	keysByOrdinal, err := session.ReadKeys(ctx, []int{ordinal})
	if err != nil || keys.Address(keysByOrdinal[ordinal].Consensus) == rotation.ToKey && keysByOrdinal[ordinal].HasRemoteSigner == rotation.RemoteSigner {
		return err
	}
	return fault.New(fault.Refused, "the Secret of %s changed during the rotation", session.Layout.DisplayName(ordinal)).
		WithAdvice("%s, then run: %s", remedy.SupplyNewKey.WithText("put key %s into the Secret again", rotation.ToKey),
			remedy.Rotate(session.Layout.Name(ordinal)))
}
