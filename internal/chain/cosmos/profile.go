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

// CheckProfile implements chain.Profiler.
func (a *Adapter) CheckProfile(ctx context.Context, moniker string, profile chain.Profile) error {
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		p, _, err := queryAs(ctx, a, e, pathParams, nil, 0, parseParams)
		if err == nil {
			_, err = a.withProfile(moniker, profile, p)
		}
		return err
	})
}

// withProfile returns a copy of the settings with a new validator's description and commission. It validates
// them by the rules of x/staking, and reports every problem.
func (s settings) withProfile(moniker string, profile chain.Profile, p params) (settings, error) {
	var problems []string
	if moniker == "" {
		problems = append(problems, "the moniker is empty")
	}
	for _, f := range []struct {
		name, text string
		limit      int
	}{
		{"moniker", moniker, 70}, {"identity", profile.Identity, 3000}, {"website", profile.Website, 140},
		{"securityContact", profile.SecurityContact, 140}, {"details", profile.Details, 280},
	} {
		if len(f.text) > f.limit {
			problems = append(problems, fmt.Sprintf("%s has %d bytes, but the chain allows %d", f.name, len(f.text), f.limit))
		}
	}
	rate := func(name, text string, option *big.Rat) *big.Rat {
		if text == "" {
			return option
		}
		r, ok := parseDec(text)
		if !ok || r.Cmp(big.NewRat(1, 1)) > 0 {
			problems = append(problems, fmt.Sprintf("%s %q is not a number from 0 to 1, such as 0.05 for 5%%", name, text))
			return option
		}
		return r
	}
	c := commission{
		rate:      rate("commissionRate", profile.CommissionRate, s.commission.rate),
		maxRate:   rate("commissionMaxRate", profile.CommissionMaxRate, s.commission.maxRate),
		maxChange: rate("commissionMaxChangeRate", profile.CommissionMaxChangeRate, s.commission.maxChange),
	}
	if c.rate.Cmp(p.minCommission) < 0 {
		problems = append(problems, fmt.Sprintf("commissionRate %s is below the chain's minimum %s",
			rateText(c.rate), rateText(p.minCommission)))
	}
	if c.rate.Cmp(c.maxRate) > 0 {
		problems = append(problems, fmt.Sprintf("commissionRate %s is above commissionMaxRate %s", rateText(c.rate), rateText(c.maxRate)))
	}
	if c.maxChange.Cmp(c.maxRate) > 0 {
		problems = append(problems, fmt.Sprintf("commissionMaxChangeRate %s is above commissionMaxRate %s",
			rateText(c.maxChange), rateText(c.maxRate)))
	}
	if problems != nil {
		return s, fault.New(fault.Config, "the chain would reject validator %q", fault.Clip(moniker, 70)).
			Because("%s", strings.Join(problems, "; ")).
			Hint("%s", CorrectProfile)
	}
	s.profile, s.commission = profile, c
	return s, nil
}

func rateText(r *big.Rat) string { return price{amount: r}.String() }

// Delegated implements chain.Delegator.
func (a *Adapter) Delegated(ctx context.Context, id chain.Identity) (amount string, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		state, err := a.readState(ctx, e, id)
		if err != nil || state.record == nil {
			return err
		}
		// The conversion from shares to tokens can leave one token that belongs to no delegator.
		if others := new(big.Int).Sub(state.record.tokens, state.selfDelegation); others.Cmp(big.NewInt(1)) > 0 {
			amount = others.String() + state.params.denom
		}
		return nil
	})
	return amount, err
}

// CorrectProfile is the hint for a moniker or a commission that the chain would reject.
var CorrectProfile = remedy.Text("correct the validator's entry in spec.stake.validators, or the defaults in spec.chain.options")
