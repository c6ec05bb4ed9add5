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

// This file reads a validator's state from x/staking and x/slashing, and derives its chain.Status from that state.

// validatorState is a validator's state in x/staking and x/slashing at one height.
type validatorState struct {
	height         int64
	blockTime      time.Time // time of the node's latest block, which can be a later block than the one at height
	params         stakingModuleParams
	record         *validator // nil if the validator does not exist
	selfDelegation *big.Int   // in tokens
	unbonding      []unbondingEntry
	signing        signingInfo
}

// unbondingEntry is a part of the operator's self-delegation that is still unbonding.
type unbondingEntry struct {
	height         int64 // height of the undelegation
	completionTime time.Time
	tokens         *big.Int
}

// readValidatorState reads a validator's state from one node.
func (a *Adapter) readValidatorState(ctx context.Context, endpoint chain.Endpoint, id chain.Identity) (validatorState, error) {
	state := validatorState{selfDelegation: new(big.Int)}
	valcons, err := a.valconsAddress(id.Address)
	if err != nil {
		return state, err
	}
	account, err := a.accountOf(id.Operator)
	if err != nil {
		return state, err
	}
	// Read the parameters first. Their response fixes the height for the other queries.
	if state.params, state.height, err = queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams); err != nil {
		return state, err
	}
	selfDelegationRequest := delegationRequest(account, id.Operator)
	err = concurrent.RunAll(
		func() error {
			node, err := a.Status(ctx, endpoint)
			state.blockTime = node.BlockTime
			return err
		},
		func() error {
			record, _, err := queryAs(ctx, a, endpoint, pathValidator, validatorRequest(id.Operator), state.height, parseValidatorResponse)
			if err == nil {
				state.record = &record
			}
			return ignoreNotFound(err)
		},
		func() error {
			amount, _, err := queryAs(ctx, a, endpoint, pathDelegation, selfDelegationRequest, state.height, parseDelegation)
			if err == nil {
				state.selfDelegation = amount
			}
			return ignoreNotFound(err)
		},
		func() (err error) {
			state.unbonding, _, err = queryAs(ctx, a, endpoint, pathUnbonding, selfDelegationRequest, state.height, parseUnbonding)
			return ignoreNotFound(err)
		},
		func() (err error) {
			state.signing, _, err = queryAs(ctx, a, endpoint, pathSigningInfo, signingInfoRequest(valcons), state.height, parseSigningInfo)
			if isUnknownPath(err) { // without x/slashing there is neither a jail time nor a tombstone
				return nil
			}
			return ignoreNotFound(err)
		},
	)
	return state, err
}

func ignoreNotFound(err error) error {
	if isNotFound(err) {
		return nil
	}
	return err
}

// valconsAddress converts a consensus address from hex to Bech32.
func (s settings) valconsAddress(address string) (string, error) {
	raw, err := hex.DecodeString(address)
	if err != nil || len(raw) != 20 {
		return "", fault.New(fault.Config, "%q is not a consensus address", address)
	}
	text, err := bech32.EncodeFromBase256(s.consensusPrefix, raw)
	if err != nil {
		return "", fault.New(fault.Config, "encode address with prefix %q", s.consensusPrefix).Wrap(err)
	}
	return text, nil
}

// accountOf converts an operator address to its account address, which has the same bytes and another prefix.
func (s settings) accountOf(operator string) (string, error) {
	prefix, raw, err := bech32.DecodeToBase256(operator)
	if err != nil || prefix != s.validatorPrefix {
		return "", fault.New(fault.Config, "%q is not an operator address with prefix %s", operator, s.validatorPrefix)
	}
	text, err := bech32.EncodeFromBase256(s.accountPrefix, raw)
	if err != nil {
		return "", fault.New(fault.Config, "encode address with prefix %q", s.accountPrefix).Wrap(err)
	}
	return text, nil
}

// hasOtherConsensusKey reports whether the operator's validator has another consensus key than id.
func (s validatorState) hasOtherConsensusKey(id chain.Identity) bool {
	if s.record == nil {
		return false
	}
	return keys.Address(s.record.pubKey) != id.Address
}

// leftVoluntarily reports whether the validator withdrew its self-delegation, fully or to below its minimum.
// x/staking jails such a validator, so the jailed flag alone does not distinguish it from a punished validator.
//
// Slashing can also push a self-delegation below the minimum. If some self-delegation remains, the validator therefore
// counts as having left voluntarily only if it has an undelegation in progress, and one of these is true:
//   - x/slashing has no jail time for the validator, so it was never punished.
//   - The validator left the active set in the block of that undelegation.
func (s validatorState) leftVoluntarily() bool {
	if s.record == nil || s.selfDelegation.Cmp(s.record.minSelfDelegation) >= 0 {
		return false
	}
	if s.selfDelegation.Sign() == 0 {
		return true
	}
	return slices.ContainsFunc(s.unbonding, func(entry unbondingEntry) bool {
		return s.signing.jailedUntil.Unix() <= 0 || entry.height == s.record.unbondingHeight
	})
}

// status maps the state to a chain.Status. Bonded does not prove membership in the consensus set,
// because a change takes effect two blocks later.
func (s validatorState) status() chain.Status {
	switch {
	case s.signing.tombstoned:
		return chain.Tombstoned
	case s.record == nil || s.leftVoluntarily():
		if len(s.unbonding) > 0 {
			return chain.Unstaking
		}
		return chain.Unstaked
	case s.record.jailed:
		return chain.Jailed
	case s.record.tokens.Sign() == 0:
		return chain.Unstaked
	case s.record.status == bondBonded:
		return chain.Bonded
	}
	return chain.Waiting
}

// Record implements chain.Adapter. All values come from one node at one height.
//
// Record first queries only the validator in x/staking, and reads the full state only if the validator is jailed or
// missing. The full state would reveal a withdrawn self-delegation or a tombstone, but both imply that it is jailed.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (chain.StakingRecord, error) {
	if _, err := a.valconsAddress(id.Address); err != nil {
		return chain.StakingRecord{}, err
	}
	if a.stakeless {
		return a.RecordFromSet(ctx, id)
	}
	if id.Operator == "" {
		return a.recordByConsensusKey(ctx, id)
	}
	if _, err := a.accountOf(id.Operator); err != nil {
		return chain.StakingRecord{}, err
	}
	var state validatorState
	err := a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		queried, height, err := queryAs(ctx, a, endpoint, pathValidator, validatorRequest(id.Operator), atLatestHeight, parseValidatorResponse)
		if err == nil && !queried.jailed {
			state = validatorState{height: height, record: &queried, selfDelegation: queried.tokens}
			return nil
		}
		if ignoreNotFound(err) != nil {
			return err
		}
		state, err = a.readValidatorState(ctx, endpoint, id)
		return err
	})
	if err != nil {
		return chain.StakingRecord{}, err
	}
	record := chain.StakingRecord{Status: state.status(), Tokens: "0", Height: state.height, Foreign: state.hasOtherConsensusKey(id)}
	if state.record != nil && len(state.record.pubKey) > 0 {
		record.Address = keys.Address(state.record.pubKey)
	}
	if state.record != nil {
		record.Operator, record.Tokens, record.Power = state.record.operator, state.record.tokens.String(), a.tokensToPower(state.record.tokens)
	}
	if state.signing.jailedUntil.Unix() > 0 {
		record.JailedUntil = state.signing.jailedUntil
	}
	return record, nil
}

// recordByConsensusKey is Record for an identity without an operator. x/staking has no query by consensus key, so all
// validators are listed.
func (a *Adapter) recordByConsensusKey(ctx context.Context, id chain.Identity) (chain.StakingRecord, error) {
	var height int64
	err := a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) (err error) {
		if _, height, err = queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams); err != nil {
			return err
		}
		all, err := a.queryValidators(ctx, endpoint, height)
		if i := indexOfKey(all, id.Address); i >= 0 {
			id.Operator = all[i].operator
		}
		return err
	})
	switch {
	case err != nil:
		return chain.StakingRecord{}, err
	case id.Operator == "":
		return chain.StakingRecord{Status: chain.Unstaked, Tokens: "0", Height: height}, nil
	}
	return a.Record(ctx, id)
}

// indexOfKey returns the index of the validator with a consensus address, or -1 if there is none.
func indexOfKey(records []validator, address string) int {
	return slices.IndexFunc(records, func(r validator) bool { return len(r.pubKey) > 0 && keys.Address(r.pubKey) == address })
}
