package cosmos

import (
	"cmp"
	"context"
	"math/big"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// DetectOptions detects the chain options from a running chain: the address prefixes, the denomination, the power
// reduction and the type of the operators' keys. It omits an option that has its default value, except for bech32Prefix
// and denom. Of the options with which the adapter was created, only ValidatorSetOption affects the result.
func (a *Adapter) DetectOptions(ctx context.Context) (options map[string]string, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		staking, stakeDeterminesSet, err := a.detectStaking(ctx, endpoint)
		if err != nil {
			return err
		}
		prefixes, err := a.queryPrefixes(ctx, endpoint, staking.records)
		if err != nil {
			return err
		}
		if !stakeDeterminesSet {
			options = stakelessOptions(prefixes)
			return nil
		}
		// Before version 0.46 the SDK does not report the prefix of accounts.
		prefixes.account = cmp.Or(prefixes.account, strings.TrimSuffix(prefixes.operator, "valoper"))
		keyType, err := a.detectKeyType(ctx, endpoint, staking.records, prefixes)
		if err != nil {
			return err
		}
		options = map[string]string{"bech32Prefix": prefixes.account, "denom": staking.denom}
		add := func(name, value, defaultValue string) {
			if value != "" && value != defaultValue {
				options[name] = value
			}
		}
		add("validatorPrefix", prefixes.operator, prefixes.account+"valoper")
		add("consensusPrefix", prefixes.consensus, prefixes.account+"valcons")
		add("operatorKey", keyType, secp256k1Key)
		if reduction := a.detectPowerReduction(staking.records, staking.set); reduction != nil {
			add("powerReduction", reduction.String(), optionDefaults["powerReduction"])
		}
		return nil
	})
	return options, err
}

// ValidatorTerms are a validator's self-delegation and commission.
type ValidatorTerms struct {
	// SelfDelegation is in the smallest unit of the staked denomination.
	SelfDelegation *big.Int
	// Commission holds the commission options that differ from their defaults.
	Commission map[string]string
}

// QueryValidatorTerms returns the terms of the validator with an operator address.
func (a *Adapter) QueryValidatorTerms(ctx context.Context, operator string) (terms ValidatorTerms, err error) {
	account, err := a.accountOf(operator)
	if err != nil {
		return terms, err
	}
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) (err error) {
		terms.Commission, _, err = queryAs(ctx, a, endpoint, pathValidator, validatorRequest(operator), atLatestHeight, parseCommissionOptions)
		if err != nil {
			return err
		}
		terms.SelfDelegation, _, err = queryAs(ctx, a, endpoint, pathDelegation, delegationRequest(account, operator), atLatestHeight, parseDelegation)
		if err != nil {
			terms.SelfDelegation = new(big.Int)
		}
		return ignoreNotFound(err)
	})
	return terms, err
}

// parseCommissionOptions reads validator.commission.commission_rates of a QueryValidatorResponse.
func parseCommissionOptions(raw []byte) (map[string]string, error) {
	decimalOne := new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)
	options := map[string]string{}
	for name, rateField := range map[string]protowire.Number{
		"commissionRate":          fieldRatesRate,
		"commissionMaxRate":       fieldRatesMaxRate,
		"commissionMaxChangeRate": fieldRatesMaxChangeRate,
	} {
		digits, err := nestedStringParser(fieldQueryResult, fieldValidatorCommission, fieldCommissionRates, rateField)(raw)
		if err != nil {
			return nil, err
		}
		scaled, err := decodeInt([]byte(cmp.Or(digits, "0")))
		if err != nil {
			return nil, err
		}
		if rate := formatDec(new(big.Rat).SetFrac(scaled, decimalOne)); rate != optionDefaults[name] {
			options[name] = rate
		}
	}
	return options, nil
}
