package staking

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Signer adds the operator key to a validator's keys, so that they can sign a transaction. In a network that signs
// offline, it only checks that the operator address is known.
func Signer(ctx context.Context, s *step.Session, k keys.Validator) (keys.Validator, error) {
	if !s.Network.Spec.Keys.Offline {
		return s.WithOperatorKey(ctx, k)
	}
	if _, err := offlineSigner(s); err != nil {
		return k, err
	}
	if k.OperatorAddress == "" {
		return k, fault.New(fault.Config, "%s has no operator address", s.Order.Title(k.Ordinal)).
			Because("the chain has no validator with its consensus key, and the network signs offline").
			Hint("%s", remedy.Field(fmt.Sprintf("add {name: %s, operator: ADDRESS} to", s.Order.Name(k.Ordinal)), "spec.stake.validators"))
	}
	return k, nil
}

func offlineSigner(s *step.Session) (chain.OfflineSigner, error) {
	a, ok := s.Adapter.(chain.OfflineSigner)
	if !ok {
		return nil, fault.New(fault.Config, "the %s adapter does not support offline signing", s.Network.Spec.Chain.Adapter).Hint("remove spec.keys.offline")
	}
	return a, nil
}

// Transact calls effect, an adapter method that sends a validator's transaction. In a network that signs offline,
// effect sends the signed transaction that was passed to this run. If there is none, the unsigned transaction is
// recorded in the status, and the error is a fault.SignatureRequired.
func (x *Sender) Transact(
	ctx context.Context, k keys.Validator, kind v1alpha1.TxKind, effect func(chain.Origin) (chain.Receipt, error),
) (chain.Receipt, error) {
	s := x.s
	origin, name := x.origin(k.Ordinal, kind), s.Order.Name(k.Ordinal)
	if !s.Network.Spec.Keys.Offline {
		return effect(origin)
	}
	origin.Offline = &chain.Offline{}
	earlier := network.Prepared(s.Network, k.Ordinal)
	if earlier.Pending() && earlier.Kind == kind {
		origin.Offline.Prepared = new(network.Unsigned(earlier))
		if s.Common.SignedTx.Validator == name && earlier.SubmittedBy == s.Common.RunUID {
			origin.Offline.Signed = []byte(s.Common.SignedTx.JSON)
		}
	}
	r, err := effect(origin)
	var required *chain.SignatureRequired
	switch {
	case errors.As(err, &required):
		return r, requestSignature(ctx, s, k, kind, required.Unsigned)
	case err == nil && r.Sent:
		used := earlier.DeepCopy()
		used.Hash = r.Hash
		return r, recordPrepared(ctx, s, k.Ordinal, used)
	}
	return r, err
}

// requestSignature records an unsigned transaction, and returns the error that ends the run.
func requestSignature(ctx context.Context, s *step.Session, k keys.Validator, kind v1alpha1.TxKind, tx chain.Unsigned) error {
	name := s.Order.Name(k.Ordinal)
	p := &v1alpha1.PreparedTx{
		Kind: kind, JSON: tx.JSON, Account: tx.Account, AccountNumber: tx.AccountNumber, Sequence: tx.Sequence, Key: keys.Address(k.Consensus),
		Operation: string(s.Common.Operation), Names: s.Common.Names, Validators: int32(len(s.Wanted)),
	}
	if kind == v1alpha1.TxUnjail { // the operation unjail sends it, even if another operation has prepared it
		p.Operation, p.Names = operation.Unjail, []string{name}
	}
	if err := recordPrepared(ctx, s, k.Ordinal, p); err != nil {
		return err
	}
	hint := remedy.ShowTx(name).In(s.Clients.Namespace).Advice()
	if kind == v1alpha1.TxRotate {
		hint = remedy.New("restore the old consensus key in the Secret until the transaction is signed, because a restarted pod needs it; then run: %s", hint)
	}
	return fault.New(fault.SignatureRequired, "the %s transaction is prepared, and account %s must sign it", kind, tx.Account).Hint("%s", hint)
}

func recordPrepared(ctx context.Context, s *step.Session, ordinal int, p *v1alpha1.PreparedTx) error {
	set := func(n *v1alpha1.ValidatorNetwork) bool {
		network.Ensure(n, ordinal).Prepared = p.DeepCopy()
		return true
	}
	_, err := s.Store.UpdateStatus(ctx, s.Held.Token(), set)
	set(s.Network)
	return err
}

// AcceptSigned checks the run's signed transaction, if it has one, before anything changes. loaded
// are the validators' keys. Transact sends only a transaction that was accepted here.
func AcceptSigned(ctx context.Context, s *step.Session, loaded map[int]keys.Validator) error {
	signed := s.Common.SignedTx
	if signed.Validator == "" {
		return nil
	}
	ordinal, known := s.Order.Ordinal(signed.Validator)
	if !known || !s.Network.Spec.Keys.Offline {
		return fault.New(fault.Config, "the network has no validator %.63q that signs offline", signed.Validator).Hint("submit the file with %s", remedy.SubmitTx("FILE"))
	}
	p := network.Prepared(s.Network, ordinal)
	if p != nil && p.SubmittedBy == s.Common.RunUID {
		return nil // an earlier attempt of this run may have sent it
	}
	a, err := offlineSigner(s)
	if err == nil {
		err = network.RefuseSubmission(s.Network, ordinal)
	}
	if err == nil {
		err = refuseOtherRun(s, p, loaded[ordinal])
	}
	if err == nil {
		err = a.CheckSigned(ctx, network.Unsigned(p), []byte(signed.JSON))
	}
	if err != nil || s.Held == nil {
		return err
	}
	p.SubmittedBy = s.Common.RunUID
	return recordPrepared(ctx, s, ordinal, p)
}

// refuseOtherRun returns an error if this run would not reach the prepared transaction, and could
// therefore succeed without sending it.
func refuseOtherRun(s *step.Session, p *v1alpha1.PreparedTx, k keys.Validator) error {
	op, name := operation.Of(p.Operation), s.Common.SignedTx.Validator
	otherCount := op.Scales() && int(p.Validators) != len(s.Wanted)
	if op.Name != s.Common.Operation || !slices.Equal(p.Names, s.Common.Names) || otherCount {
		return fault.New(fault.Config, "the transaction of %s was prepared for another run: %s", name, op.CommandLine(network.SenderValues(p))).
			Hint("submit the file with %s", remedy.SubmitTx("FILE"))
	}
	if keys.Address(k.Consensus) != p.Key {
		return fault.New(fault.Refused, "the transaction was prepared for consensus key %s, which is not in the Secret of %s", p.Key, name).
			Hint("%s, and submit the file again", remedy.SupplyNewKey.As("put that key into the Secret"))
	}
	return nil
}

// OneIfOffline returns only the next validator if the network signs offline, because a run receives one signed
// transaction. A validator whose transaction is already prepared comes first.
func OneIfOffline(n *v1alpha1.ValidatorNetwork, validators []census.Validator) []census.Validator {
	if !n.Spec.Keys.Offline || len(validators) == 0 {
		return validators
	}
	last := n.Status.LastOperation
	i := slices.IndexFunc(validators, func(v census.Validator) bool {
		p := network.Prepared(n, v.Ordinal)
		return p.Pending() && last != nil && p.SubmittedBy == last.Run.UID
	})
	if i < 0 {
		i = slices.IndexFunc(validators, func(v census.Validator) bool { return network.Prepared(n, v.Ordinal).Pending() })
	}
	return []census.Validator{validators[max(i, 0)]}
}
