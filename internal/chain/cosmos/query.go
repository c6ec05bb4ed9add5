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

const (
	pathParams     = "/cosmos.staking.v1beta1.Query/Params"
	pathValidator  = "/cosmos.staking.v1beta1.Query/Validator"
	pathValidators = "/cosmos.staking.v1beta1.Query/Validators"
	pathDelegation = "/cosmos.staking.v1beta1.Query/Delegation"
	pathUnbonding  = "/cosmos.staking.v1beta1.Query/UnbondingDelegation"
	pathSigning    = "/cosmos.slashing.v1beta1.Query/SigningInfo"
	pathBalance    = "/cosmos.bank.v1beta1.Query/Balance"
	// Every SDK application serves this path. The gRPC Simulate service needs the node's gRPC or
	// REST server, and loses the code of a refusal.
	pathSimulate = "/app/simulate"

	validatorsPerPage = 200
	maxValidatorPages = 100
)

// query sends an ABCI query to one node; height 0 selects its latest state. It also returns the
// height of the state that was read.
func (a *Adapter) query(ctx context.Context, e chain.Endpoint, path string, request message, height int64) ([]byte, int64, error) {
	q, err := a.ABCIQuery(ctx, e, path, request, height)
	if err != nil {
		return nil, 0, err
	}
	if q.Code != 0 {
		stage := StageQuery
		if path == pathSimulate {
			stage = StageSimulate
		}
		return nil, q.Height, (&Refusal{Stage: stage, What: path, Codespace: q.Codespace, Code: q.Code, Log: q.Log}).fault()
	}
	return q.Value, q.Height, nil
}

// queryAs runs query, and parses the response.
func queryAs[T any](
	ctx context.Context, a *Adapter, e chain.Endpoint, path string, request message, height int64, parse func([]byte) (T, error),
) (T, int64, error) {
	raw, at, err := a.query(ctx, e, path, request, height)
	if err != nil {
		var none T
		return none, at, err
	}
	v, err := parse(raw)
	if err != nil {
		return v, at, fault.New(fault.Chain, "%s %w (%s): %w", e, comet.ErrInvalidResponse, path, err).
			Hint(otherApplicationHint)
	}
	return v, at, nil
}

// validatorRequest encodes a QueryValidatorRequest.
func validatorRequest(valoper string) message {
	return message(nil).str(fieldValidatorRequestAddress, valoper)
}

// delegationRequest encodes a QueryDelegationRequest or a QueryUnbondingDelegationRequest.
func delegationRequest(account, valoper string) message {
	return message(nil).str(fieldDelegationRequestDelegator, account).str(fieldDelegationRequestValidator, valoper)
}

// signingRequest encodes a QuerySigningInfoRequest.
func signingRequest(valcons string) message {
	return message(nil).str(fieldSigningRequestAddress, valcons)
}

// Bond statuses (cosmos.staking.v1beta1.BondStatus).
const (
	bondUnbonded  = 1
	bondUnbonding = 2
	bondBonded    = 3
)

// validator is a cosmos.staking.v1beta1.Validator.
type validator struct {
	operator string
	pubKey   []byte // ed25519 consensus key; nil for another key type
	jailed   bool
	status   uint64
	tokens   *big.Int
	minSelf  *big.Int // minimum self-delegation
	moniker  string
	// unbondingHeight is the height at which the validator last left the active set; 0 if it never did.
	unbondingHeight int64
}

func parseValidator(raw []byte) (validator, error) {
	v := validator{tokens: new(big.Int), minSelf: new(big.Int)}
	err := forEachField(raw, func(f field) (err error) {
		switch {
		case f.is(fieldValidatorOperator, protowire.BytesType):
			v.operator = string(f.bytes)
		case f.is(fieldValidatorConsensusPubKey, protowire.BytesType):
			v.pubKey, err = ed25519Any(f.bytes)
		case f.is(fieldValidatorJailed, protowire.VarintType):
			v.jailed = f.varint != 0
		case f.is(fieldValidatorStatus, protowire.VarintType):
			v.status = f.varint
		case f.is(fieldValidatorTokens, protowire.BytesType):
			v.tokens, err = decodeInt(f.bytes)
		case f.is(fieldValidatorDescription, protowire.BytesType):
			var moniker []byte
			moniker, err = bytesField(f.bytes, fieldDescriptionMoniker)
			v.moniker = string(moniker)
		case f.is(fieldValidatorUnbondingHeight, protowire.VarintType):
			v.unbondingHeight = int64(f.varint)
		case f.is(fieldValidatorMinSelfDelegation, protowire.BytesType):
			v.minSelf, err = decodeInt(f.bytes)
		}
		return err
	})
	validStatus := v.status >= bondUnbonded && v.status <= bondBonded
	if err == nil && (v.operator == "" || !validStatus) {
		err = fmt.Errorf("%w: a validator without address or status", errMalformed)
	}
	return v, err
}

// ed25519Any unpacks an Any with an ed25519 key.
func ed25519Any(raw []byte) ([]byte, error) {
	url, value, err := unpackAny(raw)
	if err != nil || url != urlEd25519 {
		return nil, err
	}
	return bytesField(value, fieldPubKeyKey)
}

func unpackAny(raw []byte) (url string, value []byte, err error) {
	err = forEachField(raw, func(f field) error {
		switch {
		case f.is(fieldAnyTypeURL, protowire.BytesType):
			url = string(f.bytes)
		case f.is(fieldAnyValue, protowire.BytesType):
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
	next       []byte
}

func parseValidatorsResponse(raw []byte) (p validatorPage, err error) {
	err = forEachField(raw, func(f field) (err error) {
		switch {
		case f.is(fieldQueryResult, protowire.BytesType):
			var v validator
			v, err = parseValidator(f.bytes)
			p.validators = append(p.validators, v)
		case f.is(fieldValidatorsPagination, protowire.BytesType):
			p.next, err = bytesField(f.bytes, fieldPageNextKey)
		}
		return err
	})
	return p, err
}

// validators returns all of x/staking's validators at a height, whatever their status.
func (a *Adapter) validators(ctx context.Context, e chain.Endpoint, height int64) ([]validator, error) {
	var all []validator
	var next []byte
	for range maxValidatorPages {
		pagination := message(nil).bytes(fieldPageKey, next).uint(fieldPageLimit, validatorsPerPage)
		request := message(nil).embed(fieldValidatorsPagination, pagination)
		p, _, err := queryAs(ctx, a, e, pathValidators, request, height, parseValidatorsResponse)
		if err != nil {
			return nil, err
		}
		all = append(all, p.validators...)
		next = p.next
		if len(next) == 0 {
			return all, nil
		}
	}
	return nil, fault.New(fault.Chain, "%s lists more than %d validators", e, maxValidatorPages*validatorsPerPage)
}

// params are the parameters of x/staking.
type params struct {
	unbondingTime time.Duration
	maxValidators int
	maxEntries    int
	denom         string
	minCommission *big.Rat
}

func parseParams(raw []byte) (p params, err error) {
	p.minCommission = new(big.Rat)
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return p, err
	}
	err = forEachField(inner, func(f field) (err error) {
		switch {
		case f.is(fieldStakingUnbondingTime, protowire.BytesType):
			var t time.Time
			// A Duration has the fields of a Timestamp.
			t, err = decodeTimestamp(f.bytes)
			p.unbondingTime = time.Duration(t.Unix())*time.Second + time.Duration(t.Nanosecond())
		case f.is(fieldStakingMaxValidators, protowire.VarintType):
			p.maxValidators = int(min(f.varint, 1<<31))
		case f.is(fieldStakingMaxEntries, protowire.VarintType):
			p.maxEntries = int(min(f.varint, 1<<31))
		case f.is(fieldStakingBondDenom, protowire.BytesType):
			p.denom = string(f.bytes)
		case f.is(fieldStakingMinCommissionRate, protowire.BytesType):
			var n *big.Int
			n, err = decodeInt(f.bytes)
			if err == nil {
				p.minCommission.SetFrac(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil))
			}
		}
		return err
	})
	if err == nil && (p.denom == "" || p.maxValidators == 0) {
		err = fmt.Errorf("%w: parameters without bond_denom or max_validators", errMalformed)
	}
	return p, err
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
func parseUnbonding(raw []byte) (all []unbondingEntry, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return nil, err
	}
	err = forEachField(inner, func(f field) error {
		if !f.is(fieldUnbondingEntries, protowire.BytesType) {
			return nil
		}
		w := unbondingEntry{tokens: new(big.Int)}
		err := forEachField(f.bytes, func(f field) (err error) {
			switch {
			case f.is(fieldEntryCreationHeight, protowire.VarintType):
				w.height = int64(f.varint)
			case f.is(fieldEntryCompletionTime, protowire.BytesType):
				w.end, err = decodeTimestamp(f.bytes)
			case f.is(fieldEntryBalance, protowire.BytesType):
				w.tokens, err = decodeInt(f.bytes)
			}
			return err
		})
		all = append(all, w)
		return err
	})
	return all, err
}

// signing holds the fields of x/slashing's ValidatorSigningInfo that decide whether a validator can be unjailed.
type signing struct {
	jailedUntil time.Time
	tombstoned  bool
}

func parseSigning(raw []byte) (s signing, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return s, err
	}
	err = forEachField(inner, func(f field) (err error) {
		switch {
		case f.is(fieldSigningJailedUntil, protowire.BytesType):
			s.jailedUntil, err = decodeTimestamp(f.bytes)
		case f.is(fieldSigningTombstoned, protowire.VarintType):
			s.tombstoned = f.varint != 0
		}
		return err
	})
	return s, err
}

func (a *Adapter) balance(ctx context.Context, e chain.Endpoint, address, denom string, height int64) (*big.Int, error) {
	request := message(nil).str(fieldBalanceRequestAddress, address).str(fieldBalanceRequestDenom, denom)
	amount, _, err := queryAs(ctx, a, e, pathBalance, request, height, func(raw []byte) (*big.Int, error) {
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
	var r struct {
		Gas struct {
			Used string `json:"gas_used"`
		} `json:"gas_info"`
	}
	if err := json.Unmarshal(raw, &r); err != nil {
		return 0, fmt.Errorf("decode simulation: %w", err)
	}
	// 50 bits are far above any block's gas, and leave room for the adjustment.
	used, err := strconv.ParseUint(r.Gas.Used, 10, 50)
	if err != nil || used == 0 {
		return 0, fmt.Errorf("simulation without gas_used")
	}
	return used, nil
}
