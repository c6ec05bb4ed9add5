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

// urlRotateConsPubKey is the type URL of a message that exists from Cosmos SDK 0.55 on.
const urlRotate = "/cosmos.staking.v1beta1.MsgRotateConsPubKey"

// PreflightRotate implements chain.Rotator.
func (a *Adapter) PreflightRotate(ctx context.Context, request chain.UnstakeRequest) error {
	op, err := a.operator(request.Keys)
	if err == nil {
		_, err = a.transact(ctx, op, a.rotationPlanner(op), a.simulator(op, request.Origin))
	}
	return a.explainRotation(err)
}

// Rotate implements chain.KeyRotator. x/staking shows the new key only two blocks later, and rejects a second rotation
// until then. After such a rejection, transact reads the state again at the next block.
func (a *Adapter) Rotate(ctx context.Context, request chain.UnstakeRequest) (chain.Receipt, error) {
	op, err := a.operator(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt, err := a.transact(ctx, op, a.rotationPlanner(op), a.sender(op, request.Origin))
	return receipt, a.explainRotation(err)
}

func (a *Adapter) rotationPlanner(op operator) planner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plan, error) {
		state, err := a.readState(ctx, endpoint, op.identity())
		switch {
		case err != nil:
			return plan{}, err
		case state.record == nil:
			return plan{}, fault.New(fault.Refused, "cannot rotate the key: operator %s has no validator on the chain", op.valoper).
				Hint("stake a validator with this key: %s", remedy.ScaleN())
		case !state.hasOtherKey(op.identity()):
			return nothingToDo("validator %s already has consensus key %s", op.valoper, op.address), nil
		case state.signing.tombstoned:
			return plan{}, refuseTombstoned(op)
		case state.record.jailed:
			return plan{}, fault.New(fault.Refused, "validator %s is jailed, and the chain does not rotate the key of a jailed validator",
				op.valoper).
				Hint("%s, unjail the validator, and rerun", remedy.RestoreKey.As("restore the old key"))
		}
		return plan{
			action: "MsgRotateConsPubKey", msgs: []message{msgRotate(op)}, spends: new(big.Int),
			detail: "validator " + op.valoper + " gets the consensus key " + op.address,
		}, nil
	}
}

func msgRotate(op operator) message {
	key := packAny(urlEd25519, message(nil).bytes(fieldPubKeyKey, op.consensus))
	return packAny(urlRotate, message(nil).str(fieldRotateValidator, op.valoper).embed(fieldRotateNewPubKey, key))
}

// explainRotation adds advice to the error of a key rotation.
func (a *Adapter) explainRotation(err error) error {
	const restoreAdvice = "restore the old key in the Secret; the validator's pod still uses that key"
	var rejection *Refusal
	switch {
	case a.stakeless:
		return fault.ReplaceHints(err, "%s", restoreAdvice)
	case !fault.Is(err, fault.Chain):
		return err
	case !errors.As(err, &rejection): // insufficient funds for the fees
		return fault.New(fault.Chain, "%w", err).Hint("or " + restoreAdvice)
	case strings.Contains(rejection.Log, "unable to resolve type URL "+urlRotate):
		return fault.New(fault.Config, "chain %s does not support consensus key rotation, which requires Cosmos SDK 0.55 or later",
			a.ChainID()).
			Hint("%s; to replace the validator with one that has new keys, run %s",
				remedy.RestoreKey.As("restore the old key"), remedy.Replace("NAME"))
	case rejection.Codespace == spaceStaking:
		return fault.New(fault.Chain, "%w", rejection).Hint(restoreAdvice)
	}
	return fault.New(fault.Chain, "%w", err).Hint("or " + restoreAdvice)
}
