package staking

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkRebroadcast returns nil if it is still safe to broadcast a pending transaction again. If a node has dropped the
// transaction, the new broadcast changes the validator set later than planned. The safety checks are therefore
// repeated with the current state.
func (sender *Sender) recheck(ctx context.Context, kind v1alpha1.TxKind) error {
	session := sender.s
	// The transactions of a batch become due together, and share one snapshot of the pods and the chain. The channel
	// holds the last snapshot, and also acts as a mutex.
	snapshot := <-sender.census
	var err error
	if !snapshot.Fresh() {
		snapshot, err = sender.takeCensus(ctx, kind)
	}
	sender.census <- snapshot
	if err != nil || control.Disabled("resend-margin") {
		return err
	}
	if err := sender.refuseChangedKey(ctx, kind); err != nil {
		return err
	}
	var stakePower int64
	if operation.Of(session.Common.Operation).Stakes {
		if stakePower, err = session.Adapter.Power(session.Network.Spec.Stake.Amount); err != nil {
			return err
		}
	}
	if err = plan.RefuseResend(session.Network, snapshot, kind, sender.batch, stakePower); err != nil {
		session.Log.Info("the transaction is not sent again yet", "reason", step.Line(err))
	}
	return err
}

// takeSnapshot reads the current state of the pods and the chain. For an unstake, it also reads which inactive
// validators would take the free slots in the set.
func (sender *Sender) takeCensus(ctx context.Context, kind v1alpha1.TxKind) (*census.Census, error) {
	snapshot, err := sender.s.Take(ctx, census.Options{Wanted: sender.s.Wanted})
	if err == nil && kind == v1alpha1.TxUnstake {
		err = sender.s.ReadSuccessors(ctx, snapshot, plan.Leaving(snapshot, sender.s.Wanted))
	}
	if err != nil {
		return nil, err
	}
	return snapshot, nil
}

// requireUnchangedKey returns an error if the Secret of a key rotation has changed since the first broadcast. The
// transaction would then register a key that the validator's next pod does not have.
func (sender *Sender) refuseChangedKey(ctx context.Context, kind v1alpha1.TxKind) error {
	session, ordinal := sender.s, sender.batch[0]
	rotation := network.Transition(session.Network, ordinal)
	if kind != v1alpha1.TxRotate || rotation == nil || control.Disabled("resend-with-a-changed-secret") {
		return nil
	}
	keysByOrdinal, err := session.Keys(ctx, []int{ordinal})
	if err != nil || keys.Address(keysByOrdinal[ordinal].Consensus) == rotation.ToKey && keysByOrdinal[ordinal].Remote == rotation.RemoteSigner {
		return err
	}
	return fault.New(fault.Refused, "the Secret of %s changed during the rotation", session.Order.Title(ordinal)).
		Hint("%s, then run: %s", remedy.SupplyNewKey.As("put key %s into the Secret again", rotation.ToKey), remedy.Rotate(session.Order.Name(ordinal)))
}
