package cosmos

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file sends ABCI queries, and parses the protobuf responses of x/staking, x/slashing and x/bank.

const (
	pathStakingParams = "/cosmos.staking.v1beta1.Query/Params"
	pathValidator     = "/cosmos.staking.v1beta1.Query/Validator"
	pathValidators    = "/cosmos.staking.v1beta1.Query/Validators"
	pathDelegation    = "/cosmos.staking.v1beta1.Query/Delegation"
	pathUnbonding     = "/cosmos.staking.v1beta1.Query/UnbondingDelegation"
	pathSigningInfo   = "/cosmos.slashing.v1beta1.Query/SigningInfo"
	pathBalance       = "/cosmos.bank.v1beta1.Query/Balance"
	// pathSimulate simulates a transaction on any SDK application. The gRPC Simulate service is not used, because it
	// needs the node's gRPC or REST server, and drops the error code of a rejection.
	pathSimulate = "/app/simulate"

	// The page size and the page limit of queryValidators.
	validatorsPerPage = 200
	maxValidatorPages = 100

	// atLatestHeight is the height argument that selects a node's latest state.
	atLatestHeight = 0
)

// query sends an ABCI query to one node; height 0 selects its latest state. It also returns the
// height of the state that was read.
func (a *Adapter) query(ctx context.Context, endpoint chain.Endpoint, path string, request message, height int64) ([]byte, int64, error) {
	result, err := a.ABCIQuery(ctx, endpoint, path, request, height)
	if err != nil {
		return nil, 0, err
	}
	if result.Code != 0 {
		stage := StageQuery
		if path == pathSimulate {
			stage = StageSimulate
		}
		return nil, result.Height, (&ABCIError{Stage: stage, Subject: path, Codespace: result.Codespace, Code: result.Code, Log: result.Log}).toFault()
	}
	return result.Value, result.Height, nil
}

// queryAs runs query, and parses the response. It also returns the height of the state that was read.
func queryAs[T any](
	ctx context.Context, adapter *Adapter, endpoint chain.Endpoint, path string, request message, height int64, parse func([]byte) (T, error),
) (T, int64, error) {
	raw, stateHeight, err := adapter.query(ctx, endpoint, path, request, height)
	if err != nil {
		var zero T
		return zero, stateHeight, err
	}
	parsed, err := parse(raw)
	if err != nil {
		return parsed, stateHeight, fault.New(fault.Chain, "%s %w (%s): %w", endpoint, comet.ErrInvalidResponse, path, err).
			WithAdvice(otherApplicationAdvice)
	}
	return parsed, stateHeight, nil
}

// validatorRequest encodes a QueryValidatorRequest.
func validatorRequest(valoper string) message {
	return message(nil).addString(fieldValidatorRequestAddress, valoper)
}

// delegationRequest encodes a QueryDelegationRequest or a QueryUnbondingDelegationRequest.
func delegationRequest(account, valoper string) message {
	return message(nil).addString(fieldDelegationRequestDelegator, account).addString(fieldDelegationRequestValidator, valoper)
}

// signingInfoRequest encodes a QuerySigningInfoRequest.
func signingInfoRequest(valcons string) message {
	return message(nil).addString(fieldSigningRequestAddress, valcons)
}

// Bond statuses (cosmos.staking.v1beta1.BondStatus).
const (
	bondUnbonded  = 1
	bondUnbonding = 2
	bondBonded    = 3
)

// validator is a cosmos.staking.v1beta1.Validator.
type validator struct {
	operator          string
	pubKey            []byte // ed25519 consensus key; nil for another key type
	jailed            bool
	status            uint64
	tokens            *big.Int
	minSelfDelegation *big.Int
	moniker           string
	// unbondingHeight is the height at which the validator last left the active set; 0 if it never did.
	unbondingHeight int64
}

func parseValidator(raw []byte) (validator, error) {
	parsed := validator{tokens: new(big.Int), minSelfDelegation: new(big.Int)}
	err := forEachField(raw, func(f field) (err error) {
		switch {
		case f.matches(fieldValidatorOperator, protowire.BytesType):
			parsed.operator = string(f.bytes)
		case f.matches(fieldValidatorConsensusPubKey, protowire.BytesType):
			parsed.pubKey, err = unpackEd25519Key(f.bytes)
		case f.matches(fieldValidatorJailed, protowire.VarintType):
			parsed.jailed = f.varint != 0
		case f.matches(fieldValidatorStatus, protowire.VarintType):
			parsed.status = f.varint
		case f.matches(fieldValidatorTokens, protowire.BytesType):
			parsed.tokens, err = decodeInt(f.bytes)
		case f.matches(fieldValidatorDescription, protowire.BytesType):
			var moniker []byte
			moniker, err = bytesField(f.bytes, fieldDescriptionMoniker)
			parsed.moniker = string(moniker)
		case f.matches(fieldValidatorUnbondingHeight, protowire.VarintType):
			parsed.unbondingHeight = int64(f.varint)
		case f.matches(fieldValidatorMinSelfDelegation, protowire.BytesType):
			parsed.minSelfDelegation, err = decodeInt(f.bytes)
		}
		return err
	})
	validStatus := parsed.status >= bondUnbonded && parsed.status <= bondBonded
	if err == nil && (parsed.operator == "" || !validStatus) {
		err = fmt.Errorf("%w: a validator without address or status", errMalformed)
	}
	return parsed, err
}

// unpackEd25519Key returns the ed25519 public key in a protobuf Any, or nil if the Any holds another type.
func unpackEd25519Key(raw []byte) ([]byte, error) {
	url, value, err := unpackAny(raw)
	if err != nil || url != urlEd25519 {
		return nil, err
	}
	return bytesField(value, fieldPubKeyKey)
}

func unpackAny(raw []byte) (url string, value []byte, err error) {
	err = forEachField(raw, func(f field) error {
		switch {
		case f.matches(fieldAnyTypeURL, protowire.BytesType):
			url = string(f.bytes)
		case f.matches(fieldAnyValue, protowire.BytesType):
			value = f.bytes
		}
		return nil
	})
	return url, value, err
}

func parseValidatorResponse(raw []byte) (validator, error) {
	v, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return validator{}, err
	}
	return parseValidator(v)
}

type validatorPage struct {
	validators []validator
	nextKey    []byte
}

func parseValidatorsResponse(raw []byte) (page validatorPage, err error) {
	err = forEachField(raw, func(f field) (err error) {
		switch {
		case f.matches(fieldQueryResult, protowire.BytesType):
			var parsed validator
			parsed, err = parseValidator(f.bytes)
			page.validators = append(page.validators, parsed)
		case f.matches(fieldValidatorsPagination, protowire.BytesType):
			page.nextKey, err = bytesField(f.bytes, fieldPageNextKey)
		}
		return err
	})
	return page, err
}

// queryValidators returns all of x/staking's validators at a height, whatever their status.
func (a *Adapter) queryValidators(ctx context.Context, endpoint chain.Endpoint, height int64) ([]validator, error) {
	var all []validator
	var nextKey []byte
	for range maxValidatorPages {
		pagination := message(nil).addBytes(fieldPageKey, nextKey).addUint(fieldPageLimit, validatorsPerPage)
		request := message(nil).addMessage(fieldValidatorsPagination, pagination)
		page, _, err := queryAs(ctx, a, endpoint, pathValidators, request, height, parseValidatorsResponse)
		if err != nil {
			return nil, err
		}
		all = append(all, page.validators...)
		nextKey = page.nextKey
		if len(nextKey) == 0 {
			return all, nil
		}
	}
	return nil, fault.New(fault.Chain, "%s lists more than %d validators", endpoint, maxValidatorPages*validatorsPerPage)
}

// stakingModuleParams are the parameters of x/staking.
type stakingModuleParams struct {
	unbondingTime time.Duration
	maxValidators int
	maxEntries    int
	denom         string
	minCommission *big.Rat
}

func parseStakingParams(raw []byte) (parsed stakingModuleParams, err error) {
	parsed.minCommission = new(big.Rat)
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return parsed, err
	}
	err = forEachField(inner, func(f field) (err error) {
		switch {
		case f.matches(fieldStakingUnbondingTime, protowire.BytesType):
			var sinceEpoch time.Time
			// A Duration has the fields of a Timestamp.
			sinceEpoch, err = decodeTimestamp(f.bytes)
			parsed.unbondingTime = time.Duration(sinceEpoch.Unix())*time.Second + time.Duration(sinceEpoch.Nanosecond())
		case f.matches(fieldStakingMaxValidators, protowire.VarintType):
			parsed.maxValidators = int(min(f.varint, 1<<31))
		case f.matches(fieldStakingMaxEntries, protowire.VarintType):
			parsed.maxEntries = int(min(f.varint, 1<<31))
		case f.matches(fieldStakingBondDenom, protowire.BytesType):
			parsed.denom = string(f.bytes)
		case f.matches(fieldStakingMinCommissionRate, protowire.BytesType):
			var scaled *big.Int
			scaled, err = decodeInt(f.bytes)
			if err == nil {
				parsed.minCommission.SetFrac(scaled, new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil))
			}
		}
		return err
	})
	if err == nil && (parsed.denom == "" || parsed.maxValidators == 0) {
		err = fmt.Errorf("%w: parameters without bond_denom or max_validators", errMalformed)
	}
	return parsed, err
}

// parseDelegation returns a delegation's balance in tokens.
func parseDelegation(raw []byte) (*big.Int, error) {
	response, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return nil, err
	}
	balance, err := bytesField(response, fieldDelegationBalance)
	if err != nil {
		return nil, err
	}
	if balance == nil {
		return nil, fmt.Errorf("%w: a delegation without balance", errMalformed)
	}
	amount, err := readAmount(balance)
	return amount, err
}

// parseUnbonding returns the entries of an unbonding delegation.
func parseUnbonding(raw []byte) (entries []unbondingEntry, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return nil, err
	}
	err = forEachField(inner, func(f field) error {
		if !f.matches(fieldUnbondingEntries, protowire.BytesType) {
			return nil
		}
		entry := unbondingEntry{tokens: new(big.Int)}
		err := forEachField(f.bytes, func(f field) (err error) {
			switch {
			case f.matches(fieldEntryCreationHeight, protowire.VarintType):
				entry.height = int64(f.varint)
			case f.matches(fieldEntryCompletionTime, protowire.BytesType):
				entry.completionTime, err = decodeTimestamp(f.bytes)
			case f.matches(fieldEntryBalance, protowire.BytesType):
				entry.tokens, err = decodeInt(f.bytes)
			}
			return err
		})
		entries = append(entries, entry)
		return err
	})
	return entries, err
}

// signingInfo holds the fields of x/slashing's ValidatorSigningInfo that decide whether a validator can be unjailed.
type signingInfo struct {
	jailedUntil time.Time
	tombstoned  bool
}

func parseSigningInfo(raw []byte) (info signingInfo, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return info, err
	}
	err = forEachField(inner, func(f field) (err error) {
		switch {
		case f.matches(fieldSigningJailedUntil, protowire.BytesType):
			info.jailedUntil, err = decodeTimestamp(f.bytes)
		case f.matches(fieldSigningTombstoned, protowire.VarintType):
			info.tombstoned = f.varint != 0
		}
		return err
	})
	return info, err
}

func (a *Adapter) queryBalance(ctx context.Context, endpoint chain.Endpoint, address, denom string, height int64) (*big.Int, error) {
	request := message(nil).addString(fieldBalanceRequestAddress, address).addString(fieldBalanceRequestDenom, denom)
	amount, _, err := queryAs(ctx, a, endpoint, pathBalance, request, height, func(raw []byte) (*big.Int, error) {
		balance, err := bytesField(raw, fieldQueryResult)
		if err != nil {
			return nil, err
		}
		amount, err := readAmount(balance)
		return amount, err
	})
	return amount, err
}

// parseSimulation returns the gas that a simulation used.
func parseSimulation(raw []byte) (uint64, error) {
	var response struct {
		Gas struct {
			Used string `json:"gas_used"`
		} `json:"gas_info"`
	}
	if err := json.Unmarshal(raw, &response); err != nil {
		return 0, fmt.Errorf("decode simulation: %w", err)
	}
	// Accept at most 50 bits. That is far above any block's gas limit, and cannot overflow when the gas is multiplied
	// by the option gasAdjustment.
	used, err := strconv.ParseUint(response.Gas.Used, 10, 50)
	if err != nil || used == 0 {
		return 0, fmt.Errorf("simulation without gas_used")
	}
	return used, nil
}
