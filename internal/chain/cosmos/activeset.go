package cosmos

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math/big"
	"slices"

	"github.com/decred/dcrd/bech32"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// entrant is a validator that is about to enter the active set.
type entrant struct {
	operator
	tokens   *big.Int
	displace chain.Displace
	// mayWait is true if the transaction should be sent even if the validator stays outside the set, as for an unjail.
	mayWait bool
}

// seat is a validator that holds a place in the active set, or competes for a place.
type seat struct {
	operator string
	power    int64
	record   *validator // nil for a validator that is being staked
}

// byRank orders seats as the power index of x/staking does: by power, and then by the bytes of the
// operator address.
func byRank(x, y seat) int {
	_, rawX, _ := bech32.DecodeToBase256(x.operator)
	_, rawY, _ := bech32.DecodeToBase256(y.operator)
	return cmp.Or(cmp.Compare(y.power, x.power), bytes.Compare(rawX, rawY), cmp.Compare(x.operator, y.operator))
}

// reservePlace checks that a validator gets a place in the active set, and that no other validator uses its
// consensus key. It reserves the place in the adapter, because validators are staked concurrently.
func (a *Adapter) reservePlace(ctx context.Context, e chain.Endpoint, state validatorState, v entrant) error {
	self := seat{operator: v.valoper, power: a.power(v.tokens)}
	if self.power == 0 {
		return fault.New(fault.Config, "%s%s gives no voting power: one unit is %s%s", v.tokens, a.denom, a.powerReduction, a.denom)
	}
	all, err := a.validators(ctx, e, state.height)
	if err != nil {
		return err
	}
	if err := a.checkSetFromStaking(ctx, e, all, state.height); err != nil {
		return err
	}
	limit, err := a.activeSetLimit(ctx, e, state, all)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	seats, reserved := []seat{}, maps.Clone(a.places)
	delete(reserved, v.valoper)
	for i, other := range all {
		switch {
		case other.operator == v.valoper:
		case bytes.Equal(other.pubKey, v.consensus):
			return fault.New(fault.Refused, "consensus key %s is used by another validator, %s (%s)",
				v.address, other.operator, other.moniker).
				Hint("give this validator its own consensus key; two validators must never share a key")
		case other.bonded():
			seats = append(seats, seat{other.operator, a.power(other.tokens), &all[i]})
			delete(reserved, other.operator)
		}
	}
	// A bonded validator beyond the limit has no place to lose.
	slices.SortFunc(seats, byRank)
	seats = append(seats[:min(len(seats), limit.size)], self)
	for operator, power := range reserved {
		seats = append(seats, seat{operator: operator, power: power})
	}
	if len(seats) > limit.size {
		slices.SortFunc(seats, byRank)
		if v.mayWait && slices.Contains(seats[limit.size:], self) {
			return nil
		}
		if err := refuseFullSet(self, seats, limit, v.displace); err != nil {
			return err
		}
	}
	a.places[v.valoper] = self.power
	return nil
}

// refuseFullSet handles more seats than the limit allows. It returns nil only if every seat beyond the limit
// is a bonded validator that displace allows to drop out. ranked is sorted by byRank.
func refuseFullSet(self seat, ranked []seat, limit setLimit, displace chain.Displace) error {
	last, out := ranked[limit.size-1], ranked[limit.size:]
	full := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Refused, "the set is full (%s %d): "+format, append([]any{limit.name, limit.size}, args...)...)
	}
	var addresses []string
	for _, s := range out {
		switch {
		case s == self && last.record != nil:
			return full("a validator with power %d would stay inactive; the lowest active validator is %s (%s) with power %d",
				self.power, last.operator, last.record.moniker, last.power).
				Hint("%s, or the chain's %s", remedy.Field("raise", "spec.stake.amount"), limit.name)
		case s.record == nil:
			return full("it has no place for all validators that are currently being staked").
				Hint("%s, or raise the chain's %s", remedy.ChooseCount.As("request fewer validators"), limit.name)
		}
		addresses = append(addresses, keys.Address(s.record.pubKey))
	}
	lowest := out[len(out)-1]
	refusal := full("power %d would displace validator %s (%s) with power %d",
		self.power, lowest.operator, lowest.record.moniker, lowest.power)
	if displace == nil {
		return refusal.Hint("unstake a validator first, or raise the chain's %s", limit.name)
	}
	if err := displace(addresses); err != nil {
		return refusal.Because("%w", err)
	}
	return nil
}

// releasePlace cancels the reservation of reservePlace.
func (a *Adapter) releasePlace(op operator) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.places, op.valoper)
}
