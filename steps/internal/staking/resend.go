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

// recheck returns nil if it is still safe to broadcast a pending transaction again. The safety checks are repeated
// because, if a node has dropped the transaction, the new broadcast is what changes the validator set.
func (x *Sender) recheck(ctx context.Context, kind v1alpha1.TxKind) error {
	s := x.s
	// The transactions of a batch become due together, and share one snapshot of the chain.
	c := <-x.census
	var err error
	if !c.Fresh() {
		c, err = x.takeCensus(ctx, kind)
	}
	x.census <- c
	if err != nil || control.Disabled("resend-margin") {
		return err
	}
	if err := x.refuseChangedKey(ctx, kind); err != nil {
		return err
	}
	var stake int64
	if operation.Of(s.Common.Operation).Stakes {
		if stake, err = s.Adapter.Power(s.Network.Spec.Stake.Amount); err != nil {
			return err
		}
	}
	if err = plan.RefuseResend(s.Network, c, kind, x.batch, stake); err != nil {
		s.Log.Info("the transaction is not sent again yet", "reason", step.Line(err))
	}
	return err
}

// takeCensus reads the snapshot of the pods and the chain for recheck.
func (x *Sender) takeCensus(ctx context.Context, kind v1alpha1.TxKind) (*census.Census, error) {
	c, err := x.s.Take(ctx, census.Options{Wanted: x.s.Wanted})
	if err == nil && kind == v1alpha1.TxUnstake {
		err = x.s.ReadSuccessors(ctx, c, plan.Leaving(c, x.s.Wanted))
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// refuseChangedKey refuses a key rotation whose Secret has changed since the first broadcast. The next pod could not
// sign with the new key.
func (x *Sender) refuseChangedKey(ctx context.Context, kind v1alpha1.TxKind) error {
	s, ordinal := x.s, x.batch[0]
	t := network.Transition(s.Network, ordinal)
	if kind != v1alpha1.TxRotate || t == nil || control.Disabled("resend-with-a-changed-secret") {
		return nil
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	if err != nil || keys.Address(ks[ordinal].Consensus) == t.ToKey && ks[ordinal].Remote == t.RemoteSigner {
		return err
	}
	return fault.New(fault.Refused, "the Secret of %s changed during the rotation", s.Order.Title(ordinal)).
		Hint("%s, then run: %s", remedy.SupplyNewKey.As("put key %s into the Secret again", t.ToKey), remedy.Rotate(s.Order.Name(ordinal)))
}
