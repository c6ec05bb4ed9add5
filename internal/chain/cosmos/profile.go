package cosmos

import (
	"context"
	"fmt"
	"math/big"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// CheckProfile implements chain.ProfileChecker.
func (a *Adapter) CheckProfile(ctx context.Context, moniker string, profile chain.ValidatorProfile) error {
	return a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		stakingParams, _, err := queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams)
		if err == nil {
			_, err = a.withProfile(moniker, profile, stakingParams)
		}
		return err
	})
}

// withProfile returns a copy of the settings with a new validator's description and commission. It validates
// them by the rules of x/staking, and reports every problem.
func (s settings) withProfile(moniker string, profile chain.ValidatorProfile, stakingParams stakingModuleParams) (settings, error) {
	var problems []string
	if moniker == "" {
		problems = append(problems, "the moniker is empty")
	}
	for _, textField := range []struct {
		name, text string
		limit      int
	}{
		{"moniker", moniker, 70}, {"identity", profile.Identity, 3000}, {"website", profile.Website, 140},
		{"securityContact", profile.SecurityContact, 140}, {"details", profile.Details, 280},
	} {
		if len(textField.text) > textField.limit {
			problems = append(problems, fmt.Sprintf("%s has %d bytes, but the chain allows %d", textField.name, len(textField.text), textField.limit))
		}
	}
	parseRate := func(name, text string, fallback *big.Rat) *big.Rat {
		if text == "" {
			return fallback
		}
		parsed, ok := parseDec(text)
		if !ok || parsed.Cmp(big.NewRat(1, 1)) > 0 {
			problems = append(problems, fmt.Sprintf("%s %q is not a number from 0 to 1, such as 0.05 for 5%%", name, text))
			return fallback
		}
		return parsed
	}
	rates := commission{
		rate:      parseRate("commissionRate", profile.CommissionRate, s.commission.rate),
		maxRate:   parseRate("commissionMaxRate", profile.CommissionMaxRate, s.commission.maxRate),
		maxChange: parseRate("commissionMaxChangeRate", profile.CommissionMaxChangeRate, s.commission.maxChange),
	}
	if rates.rate.Cmp(stakingParams.minCommission) < 0 {
		problems = append(problems, fmt.Sprintf("commissionRate %s is below the chain's minimum %s",
			rateText(rates.rate), rateText(stakingParams.minCommission)))
	}
	if rates.rate.Cmp(rates.maxRate) > 0 {
		problems = append(problems, fmt.Sprintf("commissionRate %s is above commissionMaxRate %s", rateText(rates.rate), rateText(rates.maxRate)))
	}
	if rates.maxChange.Cmp(rates.maxRate) > 0 {
		problems = append(problems, fmt.Sprintf("commissionMaxChangeRate %s is above commissionMaxRate %s",
			rateText(rates.maxChange), rateText(rates.maxRate)))
	}
	if problems != nil {
		return s, fault.New(fault.Config, "the chain would reject validator %q", fault.Truncate(moniker, 70)).
			Because("%s", strings.Join(problems, "; ")).
			WithAdvice("%s", CorrectProfileAdvice)
	}
	s.profile, s.commission = profile, rates
	return s, nil
}

func rateText(r *big.Rat) string { return coinPrice{amount: r}.String() }

// Delegated implements chain.DelegationReporter.
func (a *Adapter) Delegated(ctx context.Context, id chain.Identity) (amount string, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		state, err := a.readValidatorState(ctx, endpoint, id)
		if err != nil || state.record == nil {
			return err
		}
		// Ignore a difference of one token, which can be a rounding error in the conversion from shares to tokens.
		if delegatedByOthers := new(big.Int).Sub(state.record.tokens, state.selfDelegation); delegatedByOthers.Cmp(big.NewInt(1)) > 0 {
			amount = delegatedByOthers.String() + state.params.denom
		}
		return nil
	})
	return amount, err
}

// CorrectProfileAdvice is the advice for a moniker or a commission that the chain would reject.
var CorrectProfileAdvice = remedy.Text("correct the validator's entry in spec.stake.validators, or the defaults in spec.chain.options")
