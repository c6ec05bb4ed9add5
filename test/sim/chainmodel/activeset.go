package chainmodel

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file models the parameters max_validators and unbonding_time of x/staking.

// rank returns the candidates for the active set, the strongest first. The earlier record wins a tie.
func (s *state) rank() (candidates []*Validator) {
	for i := range s.validators {
		if v := &s.validators[i]; v.Status == chain.Bonded || v.Status == chain.Waiting {
			candidates = append(candidates, v)
		}
	}
	slices.SortStableFunc(candidates, func(a, b *Validator) int { return cmp.Compare(b.Power, a.Power) })
	return candidates
}

// Candidates implements chain.CandidateLister.
func (a *Adapter) Candidates(ctx context.Context) ([]chain.SetMember, error) {
	r, err := a.queryAny(ctx, Query{Method: methodRanking})
	return r.Candidates, err
}

// seat bonds the strongest candidates, and lets the others wait.
func (c *Chain) seat(s *state) {
	if c.MaxValidators == 0 {
		return
	}
	for place, v := range s.rank() {
		v.Status = chain.Bonded
		if place >= c.MaxValidators {
			v.Status = chain.Waiting
		}
	}
}

// loser returns the validator that would lack a place after the mempool and a stake or an unjailing; nil for none.
func (c *Chain) loser(tx Tx) *Validator {
	if c.MaxValidators == 0 || tx.Message != Stake && tx.Message != Unjail {
		return nil
	}
	now := c.blocks[c.Height()].Time
	s := state{validators: c.Prospect(now)}
	if s.apply(tx, c.Height()+1, now) != nil {
		return nil
	}
	for place, v := range s.rank() {
		if place >= c.MaxValidators && v.Status == chain.Bonded {
			return v
		}
	}
	return nil
}

// refuseFullSet returns an error unless a transaction gets a place that it may take. As in the
// adapter for the Cosmos SDK, an unjailed validator may wait for one.
func refuseFullSet(tx Tx, loser string, displace chain.DisplacementCheck) error {
	full := fault.New(fault.Refused, "the set is full").WithAdvice("unstake a validator first, or %s", remedy.RaiseMaxValidators.WithText("raise the staking parameter max_validators"))
	switch {
	case loser == "", loser == tx.Key && tx.Message == Unjail:
		return nil
	case loser == tx.Key, displace == nil:
		return full
	}
	if err := displace([]string{loser}); err != nil {
		return full.Because("%w", err)
	}
	return nil
}

// endUnbondings lets x/staking forget the validators whose stake is paid out.
func (c *Chain) endUnbondings(b *block) {
	for i := range b.validators {
		if v := &b.validators[i]; c.UnbondingBlocks > 0 && v.Status == chain.Unstaking && b.Height >= v.unstakedAt+c.UnbondingBlocks {
			v.Status = chain.Unstaked
			c.Unbonded(*v)
		}
	}
}
