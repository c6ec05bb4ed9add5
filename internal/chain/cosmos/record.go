package cosmos

import (
	"context"
	"encoding/hex"
	"math/big"
	"slices"
	"time"

	"github.com/decred/dcrd/bech32"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// validatorState is a validator's state in x/staking and x/slashing at one height.
type validatorState struct {
	height         int64
	now            time.Time // time of the node's latest block, which may be above height
	params         params
	record         *validator // nil if the validator does not exist
	selfDelegation *big.Int   // in tokens
	unbonding      []unbondingEntry
	signing        signing
}

// unbondingEntry is a part of the operator's self-delegation that is still unbonding.
type unbondingEntry struct {
	height int64 // height of the undelegation
	end    time.Time
	tokens *big.Int
}

// readState reads a validator's state from one node.
func (a *Adapter) readState(ctx context.Context, e chain.Endpoint, id chain.Identity) (validatorState, error) {
	state := validatorState{selfDelegation: new(big.Int)}
	valcons, err := a.valcons(id.Address)
	if err != nil {
		return state, err
	}
	account, err := a.accountOf(id.Operator)
	if err != nil {
		return state, err
	}
	// Read the parameters first. Their response fixes the height for the other queries.
	if state.params, state.height, err = queryAs(ctx, a, e, pathParams, nil, 0, parseParams); err != nil {
		return state, err
	}
	self := delegationRequest(account, id.Operator)
	err = concurrent.All(
		func() error {
			n, err := a.Status(ctx, e)
			state.now = n.BlockTime
			return err
		},
		func() error {
			v, _, err := queryAs(ctx, a, e, pathValidator, validatorRequest(id.Operator), state.height, parseValidatorResponse)
			if err == nil {
				state.record = &v
			}
			return unlessNotFound(err)
		},
		func() error {
			own, _, err := queryAs(ctx, a, e, pathDelegation, self, state.height, parseDelegation)
			if err == nil {
				state.selfDelegation = own
			}
			return unlessNotFound(err)
		},
		func() (err error) {
			state.unbonding, _, err = queryAs(ctx, a, e, pathUnbonding, self, state.height, parseUnbonding)
			return unlessNotFound(err)
		},
		func() (err error) {
			state.signing, _, err = queryAs(ctx, a, e, pathSigning, signingRequest(valcons), state.height, parseSigning)
			if isUnknownPath(err) { // without x/slashing there is neither a jail time nor a tombstone
				return nil
			}
			return unlessNotFound(err)
		},
	)
	return state, err
}

func unlessNotFound(err error) error {
	if isNotFound(err) {
		return nil
	}
	return err
}

// valcons converts a consensus address from hex to Bech32.
func (s settings) valcons(address string) (string, error) {
	raw, err := hex.DecodeString(address)
	if err != nil || len(raw) != 20 {
		return "", fault.New(fault.Config, "%q is not a consensus address", address)
	}
	text, err := bech32.EncodeFromBase256(s.consPrefix, raw)
	if err != nil {
		return "", fault.New(fault.Config, "encode address with prefix %q", s.consPrefix).Wrap(err)
	}
	return text, nil
}

// accountOf converts an operator address to its account address, which has the same bytes and another prefix.
func (s settings) accountOf(operator string) (string, error) {
	hrp, raw, err := bech32.DecodeToBase256(operator)
	if err != nil || hrp != s.valPrefix {
		return "", fault.New(fault.Config, "%q is not an operator address with prefix %s", operator, s.valPrefix)
	}
	text, err := bech32.EncodeFromBase256(s.prefix, raw)
	if err != nil {
		return "", fault.New(fault.Config, "encode address with prefix %q", s.prefix).Wrap(err)
	}
	return text, nil
}

// hasOtherKey reports whether the operator's validator has another consensus key than id.
func (f validatorState) hasOtherKey(id chain.Identity) bool {
	if f.record == nil {
		return false
	}
	return keys.Address(f.record.pubKey) != id.Address
}

// leftVoluntarily reports whether the validator withdrew its self-delegation, fully or to below its minimum.
// x/staking jails such a validator, so the jailed flag alone does not distinguish it from a punished validator.
//
// Slashing can also push a self-delegation below the minimum. A slashed validator has a jail time in
// x/slashing, and it left the active set at another height than that of any of its undelegations.
func (f validatorState) leftVoluntarily() bool {
	if f.record == nil || f.selfDelegation.Cmp(f.record.minSelf) >= 0 {
		return false
	}
	if f.selfDelegation.Sign() == 0 {
		return true
	}
	return slices.ContainsFunc(f.unbonding, func(w unbondingEntry) bool {
		return f.signing.jailedUntil.Unix() <= 0 || w.height == f.record.unbondingHeight
	})
}

// status maps the state to a chain.Status. Bonded does not prove membership in the consensus set,
// because a change takes effect two blocks later.
func (f validatorState) status() chain.Status {
	switch {
	case f.signing.tombstoned:
		return chain.Tombstoned
	case f.record == nil || f.leftVoluntarily():
		if len(f.unbonding) > 0 {
			return chain.Unstaking
		}
		return chain.Unstaked
	case f.record.jailed:
		return chain.Jailed
	case f.record.tokens.Sign() == 0:
		return chain.Unstaked
	case f.record.status == bondBonded:
		return chain.Bonded
	}
	return chain.Waiting
}

// Record implements chain.Adapter. All values come from one node at one height.
//
// One query is enough for a validator that is not jailed. The chain jails a validator that withdraws its
// self-delegation, and never unjails a tombstoned validator.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (chain.Record, error) {
	if _, err := a.valcons(id.Address); err != nil {
		return chain.Record{}, err
	}
	if a.stakeless {
		return a.RecordFromSet(ctx, id)
	}
	if id.Operator == "" {
		return a.recordOfKey(ctx, id)
	}
	if _, err := a.accountOf(id.Operator); err != nil {
		return chain.Record{}, err
	}
	var state validatorState
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		v, height, err := queryAs(ctx, a, e, pathValidator, validatorRequest(id.Operator), 0, parseValidatorResponse)
		if err == nil && !v.jailed {
			state = validatorState{height: height, record: &v, selfDelegation: v.tokens}
			return nil
		}
		if unlessNotFound(err) != nil {
			return err
		}
		state, err = a.readState(ctx, e, id)
		return err
	})
	if err != nil {
		return chain.Record{}, err
	}
	r := chain.Record{Status: state.status(), Tokens: "0", Height: state.height, Foreign: state.hasOtherKey(id)}
	if state.record != nil && len(state.record.pubKey) > 0 {
		r.Address = keys.Address(state.record.pubKey)
	}
	if state.record != nil {
		r.Operator, r.Tokens, r.Power = state.record.operator, state.record.tokens.String(), a.power(state.record.tokens)
	}
	if state.signing.jailedUntil.Unix() > 0 {
		r.JailedUntil = state.signing.jailedUntil
	}
	return r, nil
}

// recordOfKey is Record for an identity without an operator. x/staking has no query by consensus
// key, so all validators are listed.
func (a *Adapter) recordOfKey(ctx context.Context, id chain.Identity) (chain.Record, error) {
	var height int64
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) (err error) {
		if _, height, err = queryAs(ctx, a, e, pathParams, nil, 0, parseParams); err != nil {
			return err
		}
		all, err := a.validators(ctx, e, height)
		if i := indexOfKey(all, id.Address); i >= 0 {
			id.Operator = all[i].operator
		}
		return err
	})
	switch {
	case err != nil:
		return chain.Record{}, err
	case id.Operator == "":
		return chain.Record{Status: chain.Unstaked, Tokens: "0", Height: height}, nil
	}
	return a.Record(ctx, id)
}

// indexOfKey finds the record with a consensus address; -1 if there is none.
func indexOfKey(records []validator, address string) int {
	return slices.IndexFunc(records, func(r validator) bool { return len(r.pubKey) > 0 && keys.Address(r.pubKey) == address })
}
