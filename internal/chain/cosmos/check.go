package cosmos

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/decred/dcrd/bech32"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	pathAccountPrefix = "/cosmos.auth.v1beta1.Query/Bech32Prefix"
	pathSigningInfos  = "/cosmos.slashing.v1beta1.Query/SigningInfos"
)

// Check implements chain.Adapter. All options that are wrong are named at once.
func (a *Adapter) Check(ctx context.Context, validators []chain.Identity) error {
	if a.stakeless {
		return a.Use(ctx, a.checkStakeless)
	}
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		s, err := a.readStaking(ctx, e)
		if err != nil {
			return err
		}
		if _, err := a.keyType(ctx, e); err != nil {
			return err
		}
		problems, err := a.checkPrefixes(ctx, e, s.records)
		if err != nil {
			return err
		}
		if s.denom != a.denom {
			problems = append(problems, fmt.Sprintf("denom must be %s, not %s", s.denom, a.denom))
		}
		if a.gasPrice != nil {
			m, err := a.market(ctx, e, markets)
			if err != nil {
				return err
			}
			if problem := m.fits(*a.gasPrice); problem != "" {
				problems = append(problems, problem)
			}
		}
		problems = append(problems, a.checkReduction(s.records, s.set)...)
		hint := "correct spec.chain.options of the ValidatorNetwork"
		if operators := a.checkOperators(s.records, validators); operators != nil {
			problems, hint = append(problems, operators...), hint+", or put the operator key that owns the stake into the validator's Secret"
		}
		if problems != nil {
			return fault.New(fault.Config, "the chain options do not match chain %s: %s", a.ChainID(), strings.Join(problems, "; ")).Hint("%s", hint)
		}
		if err := a.chosen(ctx, e, s.records, s.height); err != nil {
			return err
		}
		return a.checkAccounts(ctx, e, s.records, validators)
	})
}

// stakingState is the staking module's state at one height, with the validator set of the next.
type stakingState struct {
	params
	height  int64
	records []validator
	set     chain.Set
}

func (a *Adapter) readStaking(ctx context.Context, e chain.Endpoint) (s stakingState, err error) {
	if s.params, s.height, err = ask(ctx, a, e, pathParams, nil, 0, parseParams); err != nil {
		return s, err
	}
	if s.records, err = a.validators(ctx, e, s.height); err != nil {
		return s, err
	}
	s.set, err = a.Client.Set(ctx, e, s.height+1)
	return s, err
}

// addressPrefixes are what a chain's addresses begin with; empty where it doesn't tell.
type addressPrefixes struct{ account, operator, consensus string }

func (a *Adapter) prefixes(ctx context.Context, e chain.Endpoint, records []validator) (p addressPrefixes, err error) {
	p.account, _, err = ask(ctx, a, e, pathAccountPrefix, nil, 0, textAt(1))
	if err != nil && !fault.Is(err, fault.Chain) {
		return p, err
	}
	firstInfo := message(nil).sub(1, message(nil).uint(3, 1))
	info, _, err := ask(ctx, a, e, pathSigningInfos, firstInfo, 0, textAt(1, 1))
	if err != nil && !fault.Is(err, fault.Chain) {
		return p, err
	}
	p.consensus = prefixOf(info)
	if len(records) > 0 {
		p.operator = prefixOf(records[0].operator)
	}
	return p, nil
}

// checkPrefixes compares the prefixes of addresses with those that the chain writes.
func (a *Adapter) checkPrefixes(ctx context.Context, e chain.Endpoint, records []validator) (problems []string, err error) {
	p, err := a.prefixes(ctx, e, records)
	if err != nil {
		return nil, err
	}
	for _, c := range []struct{ option, is, must, usual string }{
		{"bech32Prefix", a.prefix, p.account, a.prefix},
		{"validatorPrefix", a.valPrefix, p.operator, p.account + "valoper"},
		{"consensusPrefix", a.consPrefix, p.consensus, p.account + "valcons"},
	} {
		// With the right bech32Prefix the usual ones are right by themselves.
		if c.must != "" && c.must != c.is && (c.must != c.usual || p.account == a.prefix || p.account == "") {
			problems = append(problems, fmt.Sprintf("%s must be %s, not %s", c.option, c.must, c.is))
		}
	}
	return problems, nil
}

// prefixOf is what an address begins with; "" if it is none.
func prefixOf(address string) string {
	prefix, _, err := bech32.DecodeNoLimit(address)
	if err != nil {
		return ""
	}
	return prefix
}

// byKey returns the members of the set by the record that stands for each.
func byKey(records []validator, set chain.Set) map[*validator]chain.Member {
	all := map[*validator]chain.Member{}
	for i := range records {
		r := &records[i]
		if r.status != bondBonded || r.jailed || len(r.pubKey) == 0 {
			continue
		}
		if m, ok := set.Find(keys.Address(r.pubKey)); ok {
			all[r] = m
		}
	}
	return all
}

// reduction returns the powerReduction by which the set makes power of the stakes: the
// option's if that fits, nil if none does. Some stakes may have changed since the set was
// made, so most must agree.
func (a *Adapter) reduction(records []validator, set chain.Set) *big.Int {
	members := byKey(records, set)
	fits := func(reduction *big.Int) bool {
		agree := 0
		for r, m := range members {
			if new(big.Int).Quo(r.tokens, reduction).Cmp(big.NewInt(m.Power)) == 0 {
				agree++
			}
		}
		return 2*agree > len(members)
	}
	if fits(a.powerReduction) {
		return a.powerReduction
	}
	for reduction := big.NewInt(1); len(members) > 0 && len(reduction.String()) < 32; reduction = new(big.Int).Mul(reduction, big.NewInt(10)) {
		if fits(reduction) {
			return reduction
		}
	}
	return nil // the stakes are changing
}

// checkReduction compares powerReduction with what the set makes of the stakes.
func (a *Adapter) checkReduction(records []validator, set chain.Set) []string {
	if must := a.reduction(records, set); must != nil && must.Cmp(a.powerReduction) != 0 {
		return []string{fmt.Sprintf("powerReduction must be %s, not %s", must, a.powerReduction)}
	}
	return nil
}

// checkOperators finds validators that are staked by another operator than the one that
// the options make of their key.
func (a *Adapter) checkOperators(records []validator, validators []chain.Identity) (problems []string) {
	var others []string // whose keys are at fault, not an option
	for _, id := range validators {
		i := indexOfKey(records, id.Address)
		if i < 0 || records[i].operator == id.Operator || prefixOf(records[i].operator) != prefixOf(id.Operator) {
			continue
		}
		staker := records[i].operator
		if problem := a.optionsOf(id.Address, staker); problem != "" {
			if !slices.Contains(problems, problem) {
				problems = append(problems, problem)
			}
			continue
		}
		if op, ok := a.seen(id.Address); ok && op.key == nil {
			others = append(others, fmt.Sprintf("consensus key %s (%s) is staked by %s, but spec.stake.validators or the roster has operator %s",
				id.Address, records[i].moniker, staker, id.Operator))
			continue
		}
		others = append(others, fmt.Sprintf("consensus key %s (%s) is staked by %s, "+
			"but the operator key in its Secret derives %s with coinType %d",
			id.Address, records[i].moniker, staker, id.Operator, a.coinType))
	}
	if others != nil {
		problems = append(problems, fault.Several(others))
	}
	return problems
}

// seen returns the operator that Identity has last derived for a consensus address.
func (a *Adapter) seen(address string) (operator, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	op, ok := a.operators[address]
	return op, ok
}

// optionsOf says with which options the key of a validator's operator gives the one who
// staked it, if Identity has seen that key.
func (a *Adapter) optionsOf(address, staker string) string {
	op, ok := a.seen(address)
	if !ok {
		return ""
	}
	for _, v := range append(a.variants(op, a.ethereum), a.variants(op, !a.ethereum)...) {
		if v.valoper == staker {
			return v.options
		}
	}
	return ""
}

// checkAccounts makes sure that who isn't staked yet has an account which can be used.
func (a *Adapter) checkAccounts(ctx context.Context, e chain.Endpoint, records []validator, validators []chain.Identity) error {
	staked := map[string]bool{"": true} // an unknown operator has no account to check
	for _, r := range records {
		staked[r.operator] = true
	}
	if a.keyIsSet || !slices.ContainsFunc(validators, func(id chain.Identity) bool { return !staked[id.Operator] }) {
		return nil
	}
	if ethereum, err := a.hasEthereumKeys(ctx, e); err != nil || !ethereum {
		return err
	}
	for _, id := range validators {
		if staked[id.Operator] {
			continue
		}
		account, err := a.accountOf(id.Operator)
		if err != nil {
			return err
		}
		// Somebody who has funds there knows the address already.
		if has, err := a.balance(ctx, e, account, a.denom, 0); err != nil || has.Sign() > 0 {
			if err != nil {
				return err
			}
			continue
		}
		if err := a.known(ctx, e, account); err != nil {
			return err
		}
	}
	return nil
}

// chosen makes sure that the validators of x/staking are those of the consensus set. On
// some chains others are, such as those of a provider chain, and a stake would be locked
// without joining anything.
func (a *Adapter) chosen(ctx context.Context, e chain.Endpoint, records []validator, height int64) error {
	// Other types of keys aren't read, so nobody can say of them whether they are in the set.
	unread := 0
	for _, r := range records {
		if r.status == bondBonded && !r.jailed && len(r.pubKey) == 0 {
			unread++
		}
	}
	for again := false; ; again = true {
		set, err := a.Client.Set(ctx, e, height+1)
		if err != nil {
			return err
		}
		in := len(byKey(records, set))
		if 2*(in+unread) >= len(set.Members) {
			return nil
		}
		if again {
			return fault.New(fault.Refused, "the consensus set of chain %s %w: of %d members, "+
				"only %d are bonded there; a stake would be locked and never join the set",
				a.ChainID(), errOtherSet, len(set.Members), in).
				Hint(stakelessHint)
		}
		// A change of the records reaches the set two blocks later.
		want := height + comet.ChangeDelay
		if err := a.AwaitBlock(ctx, comet.ChangeDelay+1, func(ctx context.Context, e chain.Endpoint) (bool, error) {
			n, err := a.Status(ctx, e)
			return n.Height >= want, err
		}); err != nil {
			return err
		}
		height = want - 1
	}
}
