package cosmos

import (
	"context"
	"errors"
	"math/big"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file replaces a validator's consensus key with MsgRotateConsPubKey.

// urlRotateConsPubKey is the type URL of MsgRotateConsPubKey, which requires Cosmos SDK 0.55 or later.
const urlRotateConsPubKey = "/cosmos.staking.v1beta1.MsgRotateConsPubKey"

// PreflightRotate implements chain.KeyRotator.
func (a *Adapter) PreflightRotate(ctx context.Context, request chain.OperatorRequest) error {
	op, err := a.operatorFor(request.Keys)
	if err == nil {
		_, err = a.transact(ctx, op, a.rotationPlanner(op), a.simulatingExecutor(op, request.Origin))
	}
	return a.explainRotation(err)
}

// Rotate implements chain.KeyRotator. x/staking shows the new key only two blocks later, and rejects a second rotation
// until then. After such a rejection, transact reads the state again at the next block.
func (a *Adapter) Rotate(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt, err := a.transact(ctx, op, a.rotationPlanner(op), a.sendingExecutor(op, request.Origin))
	return receipt, a.explainRotation(err)
}

// rotationPlanner plans the rotation to op.consensusKey, which is the new key.
func (a *Adapter) rotationPlanner(op operator) txPlanner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		state, err := a.readValidatorState(ctx, endpoint, op.identity())
		switch {
		case err != nil:
			return plannedTx{}, err
		case state.record == nil:
			return plannedTx{}, fault.New(fault.Refused, "cannot rotate the key: operator %s has no validator on the chain", op.valoper).
				WithAdvice("stake a validator with this key: %s", remedy.ScaleN())
		case !state.hasOtherConsensusKey(op.identity()):
			return noTxNeeded("validator %s already has consensus key %s", op.valoper, op.consensusAddress), nil
		case state.signing.tombstoned:
			return plannedTx{}, tombstonedError(op)
		case state.record.jailed:
			return plannedTx{}, fault.New(fault.Refused, "validator %s is jailed, and the chain does not rotate the key of a jailed validator",
				op.valoper).
				WithAdvice("%s, unjail the validator, and rerun", remedy.RestoreKey.WithText("restore the old key"))
		}
		return plannedTx{
			messageNames: "MsgRotateConsPubKey", msgs: []message{msgRotate(op)}, bondDenomCost: new(big.Int),
			detail: "validator " + op.valoper + " gets the consensus key " + op.consensusAddress,
		}, nil
	}
}

func msgRotate(op operator) message {
	key := packAny(urlEd25519, message(nil).addBytes(fieldPubKeyKey, op.consensusKey))
	return packAny(urlRotateConsPubKey, message(nil).addString(fieldRotateValidator, op.valoper).addMessage(fieldRotateNewPubKey, key))
}

// explainRotation adds advice to the error of a key rotation. Where the advice starts with "or", it offers an
// alternative to the advice that err already carries.
func (a *Adapter) explainRotation(err error) error {
	const restoreAdvice = "restore the old key in the Secret; the validator's pod still uses that key"
	var rejection *ABCIError
	switch {
	case a.stakeless:
		return fault.ReplaceAdvice(err, "%s", restoreAdvice)
	case !fault.HasCode(err, fault.Chain):
		return err
	case !errors.As(err, &rejection): // Rollcall's own check found insufficient funds for the fee
		return fault.New(fault.Chain, "%w", err).WithAdvice("or " + restoreAdvice)
	case strings.Contains(rejection.Log, "unable to resolve type URL "+urlRotateConsPubKey):
		return fault.New(fault.Config, "chain %s does not support consensus key rotation, which requires Cosmos SDK 0.55 or later",
			a.ChainID()).
			WithAdvice("%s; to replace the validator with one that has new keys, run %s",
				remedy.RestoreKey.WithText("restore the old key"), remedy.Replace("NAME"))
	case rejection.Codespace == codespaceStaking:
		return fault.New(fault.Chain, "%w", rejection).WithAdvice(restoreAdvice)
	}
	return fault.New(fault.Chain, "%w", err).WithAdvice("or " + restoreAdvice)
}
