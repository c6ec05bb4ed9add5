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

// The active set of x/staking has a limited number of slots. This file checks that a joining validator gets a slot,
// and that it pushes out no validator that must stay.

// joiningValidator is a validator that is about to enter the active set.
type joiningValidator struct {
	operator
	tokens            *big.Int
	checkDisplacement chain.DisplacementCheck
	// mayStayInactive is true if the transaction should be sent even if the validator stays outside the set. An unjail
	// is such a transaction.
	mayStayInactive bool
}

// slotCandidate is a validator that has a slot in the active set, or competes for a slot.
type slotCandidate struct {
	operator string
	power    int64
	record   *validator // nil for a validator that is being staked
}

// compareRank orders validators as the power index of x/staking does: by power, and then by the bytes of the operator
// address.
func compareRank(x, y slotCandidate) int {
	_, rawX, _ := bech32.DecodeToBase256(x.operator)
	_, rawY, _ := bech32.DecodeToBase256(y.operator)
	return cmp.Or(cmp.Compare(y.power, x.power), bytes.Compare(rawX, rawY), cmp.Compare(x.operator, y.operator))
}

// reserveSlot checks that a validator gets a slot in the active set, and that no other validator uses its consensus
// key. It then reserves the slot in the adapter's memory, so that two validators that are staked concurrently do not
// count on the same free slot.
func (a *Adapter) reserveSlot(ctx context.Context, endpoint chain.Endpoint, state validatorState, joining joiningValidator) error {
	self := slotCandidate{operator: joining.valoper, power: a.tokensToPower(joining.tokens)}
	if self.power == 0 {
		return fault.New(fault.Config, "%s%s gives no voting power: one unit is %s%s", joining.tokens, a.denom, a.powerReduction, a.denom)
	}
	validators, err := a.queryValidators(ctx, endpoint, state.height)
	if err != nil {
		return err
	}
	if err := a.checkSetFromStaking(ctx, endpoint, validators, state.height); err != nil {
		return err
	}
	limit, err := a.activeSetLimit(ctx, endpoint, state, validators)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	candidates, reserved := []slotCandidate{}, maps.Clone(a.reservedSlots)
	delete(reserved, joining.valoper)
	for i, other := range validators {
		switch {
		case other.operator == joining.valoper:
		case bytes.Equal(other.pubKey, joining.consensusKey):
			return fault.New(fault.Refused, "consensus key %s is used by another validator, %s (%s)",
				joining.consensusAddress, other.operator, other.moniker).
				WithAdvice("give this validator its own consensus key; two validators must never share a key")
		case other.isBonded():
			candidates = append(candidates, slotCandidate{other.operator, a.tokensToPower(other.tokens), &validators[i]})
			delete(reserved, other.operator)
		}
	}
	// Some chains bond more validators than they admit to consensus. A bonded validator that already ranks beyond the
	// limit has no slot to lose, so it is dropped from the candidates.
	slices.SortFunc(candidates, compareRank)
	candidates = append(candidates[:min(len(candidates), limit.size)], self)
	for operator, power := range reserved {
		candidates = append(candidates, slotCandidate{operator: operator, power: power})
	}
	if len(candidates) > limit.size {
		slices.SortFunc(candidates, compareRank)
		if joining.mayStayInactive && slices.Contains(candidates[limit.size:], self) {
			return nil
		}
		if err := checkFullSet(self, candidates, limit, joining.checkDisplacement); err != nil {
			return err
		}
	}
	a.reservedSlots[joining.valoper] = self.power
	return nil
}

// checkFullSet decides whether a validator can join although there are more candidates than slots. It returns nil only
// if every candidate beyond the limit is a bonded validator, and checkDisplacement allows those validators to drop out.
// self is the joining validator, and ranked is sorted by compareRank.
func checkFullSet(self slotCandidate, ranked []slotCandidate, limit setLimit, checkDisplacement chain.DisplacementCheck) error {
	lastActive, excluded := ranked[limit.size-1], ranked[limit.size:]
	fullSetError := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Refused, "the set is full (%s %d): "+format, append([]any{limit.name, limit.size}, args...)...)
	}
	var addresses []string
	for _, candidate := range excluded {
		switch {
		case candidate == self && lastActive.record != nil:
			return fullSetError("a validator with power %d would stay inactive; the lowest active validator is %s (%s) with power %d",
				self.power, lastActive.operator, lastActive.record.moniker, lastActive.power).
				WithAdvice("%s, or the chain's %s", remedy.SetFieldTask("raise", "spec.stake.amount"), limit.name)
		case candidate.record == nil:
			return fullSetError("it has no place for all validators that are currently being staked").
				WithAdvice("%s, or raise the chain's %s", remedy.ChooseCount.WithText("request fewer validators"), limit.name)
		}
		addresses = append(addresses, keys.Address(candidate.record.pubKey))
	}
	lowest := excluded[len(excluded)-1]
	refusal := fullSetError("power %d would displace validator %s (%s) with power %d",
		self.power, lowest.operator, lowest.record.moniker, lowest.power)
	if checkDisplacement == nil {
		return refusal.WithAdvice("unstake a validator first, or raise the chain's %s", limit.name)
	}
	if err := checkDisplacement(addresses); err != nil {
		return refusal.Because("%w", err)
	}
	return nil
}

// releaseSlot cancels the reservation of reserveSlot.
func (a *Adapter) releaseSlot(op operator) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.reservedSlots, op.valoper)
}
