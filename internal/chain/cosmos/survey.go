package cosmos

import (
	"cmp"
	"context"
	"math/big"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Survey returns the options that the chain itself determines: the address prefixes, the
// denomination, the power reduction and the type of the operators' keys. Of the adapter's own
// options it depends only on SetOption. It omits values that are the default for the others.
func (a *Adapter) Survey(ctx context.Context) (options map[string]string, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		s, decides, err := a.surveyStaking(ctx, e)
		if err != nil {
			return err
		}
		begins, err := a.prefixes(ctx, e, s.records)
		if err != nil {
			return err
		}
		if !decides {
			options = stakelessOptions(begins)
			return nil
		}
		// Before version 0.46 the SDK does not report the prefix of accounts.
		begins.account = cmp.Or(begins.account, strings.TrimSuffix(begins.operator, "valoper"))
		key, err := a.usedKey(ctx, e, s.records, begins)
		if err != nil {
			return err
		}
		options = map[string]string{"bech32Prefix": begins.account, "denom": s.denom}
		add := func(name, value, usual string) {
			if value != "" && value != usual {
				options[name] = value
			}
		}
		add("validatorPrefix", begins.operator, begins.account+"valoper")
		add("consensusPrefix", begins.consensus, begins.account+"valcons")
		add("operatorKey", key, secp256k1Key)
		if reduction := a.reduction(s.records, s.set); reduction != nil {
			add("powerReduction", reduction.String(), defaults["powerReduction"])
		}
		return nil
	})
	return options, err
}

// Terms are what a validator's operator has chosen.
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
		if t.Commission, _, err = ask(ctx, a, e, pathValidator, message(nil).str(1, operator), 0, parseCommissionOptions); err != nil {
			return err
		}
		if t.SelfDelegation, _, err = ask(ctx, a, e, pathDelegation, message(nil).str(1, account).str(2, operator), 0, parseDelegation); err != nil {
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
	for name, read := range map[string]func([]byte) (string, error){
		"commissionRate": textAt(1, 10, 1, 1), "commissionMaxRate": textAt(1, 10, 1, 2), "commissionMaxChangeRate": textAt(1, 10, 1, 3),
	} {
		digits, err := read(raw)
		if err != nil {
			return nil, err
		}
		scaled, err := number([]byte(cmp.Or(digits, "0")))
		if err != nil {
			return nil, err
		}
		if rate := decText(new(big.Rat).SetFrac(scaled, one)); rate != defaults[name] {
			options[name] = rate
		}
	}
	return options, nil
}
