package cosmos

import (
	"cmp"
	"context"
	"math/big"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Survey detects the chain options from a running chain: the address prefixes, the denomination, the power
// reduction and the type of the operators' keys. Except for bech32Prefix and denom, it omits default values.
// SetOption is the only configured option that affects the result.
func (a *Adapter) Survey(ctx context.Context) (options map[string]string, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		s, fromModule, err := a.surveyStaking(ctx, e)
		if err != nil {
			return err
		}
		prefixes, err := a.queryPrefixes(ctx, e, s.records)
		if err != nil {
			return err
		}
		if !fromModule {
			options = stakelessOptions(prefixes)
			return nil
		}
		// Before version 0.46 the SDK does not report the prefix of accounts.
		prefixes.account = cmp.Or(prefixes.account, strings.TrimSuffix(prefixes.operator, "valoper"))
		key, err := a.usedKey(ctx, e, s.records, prefixes)
		if err != nil {
			return err
		}
		options = map[string]string{"bech32Prefix": prefixes.account, "denom": s.denom}
		add := func(name, value, usual string) {
			if value != "" && value != usual {
				options[name] = value
			}
		}
		add("validatorPrefix", prefixes.operator, prefixes.account+"valoper")
		add("consensusPrefix", prefixes.consensus, prefixes.account+"valcons")
		add("operatorKey", key, secp256k1Key)
		if reduction := a.reduction(s.records, s.set); reduction != nil {
			add("powerReduction", reduction.String(), defaults["powerReduction"])
		}
		return nil
	})
	return options, err
}

// Terms are a validator's self-delegation and commission.
type Terms struct {
	// SelfDelegation is in the smallest unit of the staked denomination.
	SelfDelegation *big.Int
	// Commission holds the commission options that differ from their defaults.
	Commission map[string]string
}

// TermsOf returns the terms of the validator with an operator address.
func (a *Adapter) TermsOf(ctx context.Context, operator string) (t Terms, err error) {
	account, err := a.accountOf(operator)
	if err != nil {
		return t, err
	}
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) (err error) {
		t.Commission, _, err = queryAs(ctx, a, e, pathValidator, validatorRequest(operator), 0, parseCommissionOptions)
		if err != nil {
			return err
		}
		t.SelfDelegation, _, err = queryAs(ctx, a, e, pathDelegation, delegationRequest(account, operator), 0, parseDelegation)
		if err != nil {
			t.SelfDelegation = new(big.Int)
		}
		return unlessNotFound(err)
	})
	return t, err
}

// parseCommissionOptions reads validator.commission.commission_rates of a QueryValidatorResponse.
func parseCommissionOptions(raw []byte) (map[string]string, error) {
	one := new(big.Int).Exp(big.NewInt(10), big.NewInt(18), nil)
	options := map[string]string{}
	for name, rateField := range map[string]protowire.Number{
		"commissionRate":          fieldRatesRate,
		"commissionMaxRate":       fieldRatesMaxRate,
		"commissionMaxChangeRate": fieldRatesMaxChangeRate,
	} {
		digits, err := stringAt(fieldQueryResult, fieldValidatorCommission, fieldCommissionRates, rateField)(raw)
		if err != nil {
			return nil, err
		}
		scaled, err := decodeInt([]byte(cmp.Or(digits, "0")))
		if err != nil {
			return nil, err
		}
		if rate := formatDec(new(big.Rat).SetFrac(scaled, one)); rate != defaults[name] {
			options[name] = rate
		}
	}
	return options, nil
}
