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

// This file decides how a transaction is signed. Normally Rollcall signs with the operator key from a Secret. With
// spec.keys.offline it needs two runs of the operation: the first run stores an unsigned transaction in the
// ValidatorNetwork's status and stops, a user signs it, and the second run receives and sends it.

// SigningKeys adds the operator key to a validator's keys, so that they can sign a transaction. In a network that signs
// offline, it only checks that the operator address is known.
func SigningKeys(ctx context.Context, session *step.Session, validatorKeys keys.Validator) (keys.Validator, error) {
	if !session.Network.Spec.Keys.Offline {
		return session.WithOperatorKey(ctx, validatorKeys)
	}
	if _, err := offlineSigner(session); err != nil {
		return validatorKeys, err
	}
	if validatorKeys.OperatorAddress == "" {
		return validatorKeys, fault.New(fault.Config, "%s has no operator address", session.Layout.DisplayName(validatorKeys.Ordinal)).
			Because("the chain has no validator with its consensus key, and the network signs offline").
			WithAdvice("%s", remedy.SetFieldTask(fmt.Sprintf("add {name: %s, operator: ADDRESS} to", session.Layout.Name(validatorKeys.Ordinal)),
				"spec.stake.validators"))
	}
	return validatorKeys, nil
}

func offlineSigner(session *step.Session) (chain.OfflineSigner, error) {
	signer, ok := session.Adapter.(chain.OfflineSigner)
	if !ok {
		return nil, fault.New(fault.Config, "the %s adapter does not support offline signing",
			session.Network.Spec.Chain.Adapter).WithAdvice("remove spec.keys.offline")
	}
	return signer, nil
}

// Transact calls sendTx, which wraps the adapter method that sends a validator's transaction. In a network that signs
// offline, sendTx sends the signed transaction that was passed to this run. If there is none, the unsigned transaction
// is recorded in the status, and the error is a fault.SignatureRequired.
func (sender *Sender) Transact(
	ctx context.Context, validatorKeys keys.Validator, kind v1alpha1.TxKind, sendTx func(chain.Origin) (chain.Receipt, error),
) (chain.Receipt, error) {
	session := sender.session
	origin, name := sender.origin(validatorKeys.Ordinal, kind), session.Layout.Name(validatorKeys.Ordinal)
	if !session.Network.Spec.Keys.Offline {
		return sendTx(origin)
	}
	origin.Offline = &chain.OfflineSigning{}
	preparedTx := network.PreparedTxOf(session.Network, validatorKeys.Ordinal)
	if preparedTx.Pending() && preparedTx.Kind == kind {
		origin.Offline.Prepared = new(network.ToUnsignedTx(preparedTx))
		if session.Common.SignedTx.Validator == name && preparedTx.SubmittedBy == session.Common.RunUID {
			origin.Offline.Signed = []byte(session.Common.SignedTx.JSON)
		}
	}
	receipt, err := sendTx(origin)
	var required *chain.SignatureRequiredError
	switch {
	case errors.As(err, &required):
		return receipt, requestSignature(ctx, session, validatorKeys, kind, required.UnsignedTx)
	case err == nil && receipt.Sent:
		submitted := preparedTx.DeepCopy()
		submitted.Hash = receipt.Hash
		return receipt, recordPrepared(ctx, session, validatorKeys.Ordinal, submitted)
	}
	return receipt, err
}

// requestSignature records an unsigned transaction, and returns the error that ends the run.
func requestSignature(ctx context.Context, session *step.Session, validatorKeys keys.Validator, kind v1alpha1.TxKind, tx chain.UnsignedTx) error {
	name := session.Layout.Name(validatorKeys.Ordinal)
	prepared := &v1alpha1.PreparedTx{
		Kind: kind, JSON: tx.JSON, Account: tx.Account, AccountNumber: tx.AccountNumber, Sequence: tx.Sequence, Key: keys.Address(validatorKeys.Consensus),
		Operation: string(session.Common.Operation), Names: session.Common.Names, Validators: int32(len(session.DesiredValidators)),
	}
	if kind == v1alpha1.TxUnjail { // the user always submits an unjail with the unjail operation, whichever operation has prepared it
		prepared.Operation, prepared.Names = operation.Unjail, []string{name}
	}
	if err := recordPrepared(ctx, session, validatorKeys.Ordinal, prepared); err != nil {
		return err
	}
	advice := remedy.ShowTx(name).InNamespace(session.Clients.Namespace).Advice()
	if kind == v1alpha1.TxRotate {
		advice = remedy.New("restore the old consensus key in the Secret until the transaction is signed, because a restarted pod needs it; then run: %s",
			advice)
	}
	return fault.New(fault.SignatureRequired, "the %s transaction is prepared, and account %s must sign it", kind, tx.Account).WithAdvice("%s", advice)
}

func recordPrepared(ctx context.Context, session *step.Session, ordinal int, prepared *v1alpha1.PreparedTx) error {
	setPrepared := func(vnet *v1alpha1.ValidatorNetwork) bool {
		network.EnsureRosterEntry(vnet, ordinal).Prepared = prepared.DeepCopy()
		return true
	}
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	_, err := session.Store.UpdateStatus(ctx, session.LockHold.Token(), setPrepared)
	setPrepared(session.Network)
	return err
}

// AcceptSignedTx checks the signed transaction that was passed to this run, if there is one, before anything changes.
// Transact sends only a transaction that was accepted here.
func AcceptSignedTx(ctx context.Context, session *step.Session, keysByOrdinal map[int]keys.Validator) error {
	signed := session.Common.SignedTx
	if signed.Validator == "" {
		return nil
	}
	ordinal, known := session.Layout.Ordinal(signed.Validator)
	if !known || !session.Network.Spec.Keys.Offline {
		return fault.New(fault.Config, "the network has no validator %.63q that signs offline", signed.Validator).
			WithAdvice("submit the file with %s", remedy.SubmitTx("FILE"))
	}
	prepared := network.PreparedTxOf(session.Network, ordinal)
	if prepared != nil && prepared.SubmittedBy == session.Common.RunUID {
		return nil // an earlier attempt of this run has accepted it, and may have sent it, so the checks could now fail
	}
	signer, err := offlineSigner(session)
	if err == nil {
		err = network.CheckTxSubmittable(session.Network, ordinal)
	}
	if err == nil {
		err = requireMatchingRun(session, prepared, keysByOrdinal[ordinal])
	}
	if err == nil {
		err = signer.CheckSigned(ctx, network.ToUnsignedTx(prepared), []byte(signed.JSON))
	}
	if err != nil || session.LockHold == nil { // a dry run holds no lock, and records nothing
		return err
	}
	prepared.SubmittedBy = session.Common.RunUID
	return recordPrepared(ctx, session, ordinal, prepared)
}

// requireMatchingRun returns an error unless this run has the operation, the arguments and the consensus key for which
// the transaction was prepared. For example, a user might pass a signed stake transaction to a scale-down. That run
// would never need the transaction, and would report success without having sent it.
func requireMatchingRun(session *step.Session, prepared *v1alpha1.PreparedTx, validatorKeys keys.Validator) error {
	op, name := operation.Get(prepared.Operation), session.Common.SignedTx.Validator
	countDiffers := op.HasCountAsGoal() && int(prepared.Validators) != len(session.DesiredValidators)
	if op.Name != session.Common.Operation || !slices.Equal(prepared.Names, session.Common.Names) || countDiffers {
		return fault.New(fault.Config, "the transaction of %s was prepared for another run: %s", name, op.CommandLine(network.SubmitParameters(prepared))).
			WithAdvice("submit the file with %s", remedy.SubmitTx("FILE"))
	}
	if keys.Address(validatorKeys.Consensus) != prepared.Key {
		return fault.New(fault.Refused, "the transaction was prepared for consensus key %s, which is not in the Secret of %s", prepared.Key, name).
			WithAdvice("%s, and submit the file again", remedy.SupplyNewKey.WithText("put that key into the Secret"))
	}
	return nil
}

// LimitToOneIfOffline returns only one of the validators if the network signs offline, because a run receives one
// signed transaction. It prefers the validator whose signed transaction the latest run has accepted, then a validator
// with a prepared transaction, and otherwise takes the first.
func LimitToOneIfOffline(vnet *v1alpha1.ValidatorNetwork, validators []census.Validator) []census.Validator {
	if !vnet.Spec.Keys.Offline || len(validators) == 0 {
		return validators
	}
	lastOperation := vnet.Status.LastOperation
	i := slices.IndexFunc(validators, func(validator census.Validator) bool {
		prepared := network.PreparedTxOf(vnet, validator.Ordinal)
		return prepared.Pending() && lastOperation != nil && prepared.SubmittedBy == lastOperation.Run.UID
	})
	if i < 0 {
		i = slices.IndexFunc(validators, func(validator census.Validator) bool {
			return network.PreparedTxOf(vnet, validator.Ordinal).Pending()
		})
	}
	return []census.Validator{validators[max(i, 0)]}
}
