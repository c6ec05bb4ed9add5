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

// Check implements chain.Adapter. One error lists all wrong options.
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
			m, err := a.queryFeeMarket(ctx, e, markets)
			if err != nil {
				return err
			}
			if problem := m.priceProblem(*a.gasPrice); problem != "" {
				problems = append(problems, problem)
			}
		}
		problems = append(problems, a.checkReduction(s.records, s.set)...)
		hint := "correct spec.chain.options of the ValidatorNetwork"
		if operators := a.checkOperators(s.records, validators); operators != nil {
			problems = append(problems, operators...)
			hint += ", or put the operator key that owns the stake into the validator's Secret"
		}
		if problems != nil {
			return fault.New(fault.Config, "the chain options do not match chain %s: %s", a.ChainID(), strings.Join(problems, "; ")).
				Hint("%s", hint)
		}
		if err := a.checkSetFromStaking(ctx, e, s.records, s.height); err != nil {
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
	if s.params, s.height, err = queryAs(ctx, a, e, pathParams, nil, 0, parseParams); err != nil {
		return s, err
	}
	if s.records, err = a.validators(ctx, e, s.height); err != nil {
		return s, err
	}
	s.set, err = a.Client.Set(ctx, e, s.height+1)
	return s, err
}

// addressPrefixes are a chain's Bech32 prefixes. A prefix is empty if the chain does not report it.
type addressPrefixes struct{ account, operator, consensus string }

func (a *Adapter) queryPrefixes(ctx context.Context, e chain.Endpoint, records []validator) (p addressPrefixes, err error) {
	p.account, _, err = queryAs(ctx, a, e, pathAccountPrefix, nil, 0, stringAt(fieldQueryResult))
	if err != nil && !fault.Is(err, fault.Chain) {
		return p, err
	}
	firstInfo := message(nil).embed(fieldSigningInfosPagination, message(nil).uint(fieldPageLimit, 1))
	info, _, err := queryAs(ctx, a, e, pathSigningInfos, firstInfo, 0, stringAt(fieldQueryResult, fieldSigningAddress))
	if err != nil && !fault.Is(err, fault.Chain) {
		return p, err
	}
	p.consensus = prefixOf(info)
	if len(records) > 0 {
		p.operator = prefixOf(records[0].operator)
	}
	return p, nil
}

// checkPrefixes compares the configured Bech32 prefixes with the chain's.
func (a *Adapter) checkPrefixes(ctx context.Context, e chain.Endpoint, records []validator) (problems []string, err error) {
	p, err := a.queryPrefixes(ctx, e, records)
	if err != nil {
		return nil, err
	}
	for _, c := range []struct{ option, configured, actual, derived string }{
		{"bech32Prefix", a.prefix, p.account, a.prefix},
		{"validatorPrefix", a.valPrefix, p.operator, p.account + "valoper"},
		{"consensusPrefix", a.consPrefix, p.consensus, p.account + "valcons"},
	} {
		if c.actual == "" || c.actual == c.configured {
			continue
		}
		// Correcting bech32Prefix also corrects the prefixes that are derived from it.
		accountPrefixWrong := p.account != "" && p.account != a.prefix
		if !accountPrefixWrong || c.actual != c.derived {
			problems = append(problems, fmt.Sprintf("%s must be %s, not %s", c.option, c.actual, c.configured))
		}
	}
	return problems, nil
}

// prefixOf returns the prefix of a Bech32 address; empty if the address is invalid.
func prefixOf(address string) string {
	prefix, _, err := bech32.DecodeNoLimit(address)
	if err != nil {
		return ""
	}
	return prefix
}

// bondedMembers maps each bonded validator that is in the consensus set to its member of the set.
func bondedMembers(records []validator, set chain.Set) map[*validator]chain.Member {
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

// reduction returns the power reduction that converts the validators' tokens to their power in the set.
// It tries the option powerReduction, and then the powers of ten; nil if none fits. A majority of the
// validators must fit, not all, because some stakes may have changed since the set was computed.
func (a *Adapter) reduction(records []validator, set chain.Set) *big.Int {
	members := bondedMembers(records, set)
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
	for reduction := big.NewInt(1); len(members) > 0 && len(reduction.String()) < 32; {
		if fits(reduction) {
			return reduction
		}
		reduction = new(big.Int).Mul(reduction, big.NewInt(10))
	}
	return nil // the stakes are changing
}

// checkReduction compares the option powerReduction with the reduction that the set shows.
func (a *Adapter) checkReduction(records []validator, set chain.Set) []string {
	if actual := a.reduction(records, set); actual != nil && actual.Cmp(a.powerReduction) != 0 {
		return []string{fmt.Sprintf("powerReduction must be %s, not %s", actual, a.powerReduction)}
	}
	return nil
}

// checkOperators finds validators whose operator on the chain differs from the operator that Rollcall has derived.
func (a *Adapter) checkOperators(records []validator, validators []chain.Identity) (problems []string) {
	var others []string // problems that no change of an option explains
	for _, id := range validators {
		i := indexOfKey(records, id.Address)
		if i < 0 || records[i].operator == id.Operator || prefixOf(records[i].operator) != prefixOf(id.Operator) {
			continue
		}
		staker := records[i].operator
		if problem := a.optionsForStaker(id.Address, staker); problem != "" {
			if !slices.Contains(problems, problem) {
				problems = append(problems, problem)
			}
			continue
		}
		if op, ok := a.cachedOperator(id.Address); ok && op.key == nil {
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

// cachedOperator returns the operator that Identity last derived for a consensus address.
func (a *Adapter) cachedOperator(address string) (operator, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	op, ok := a.operators[address]
	return op, ok
}

// optionsForStaker describes the option values with which a validator's operator key derives the operator
// address staker. The result is empty if there are none, or if Identity was not called with that key.
func (a *Adapter) optionsForStaker(address, staker string) string {
	op, ok := a.cachedOperator(address)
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

// checkAccounts runs checkWalletAddress for the operators that have neither a validator nor funds.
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
		has, err := a.balance(ctx, e, account, a.denom, 0)
		if err != nil {
			return err
		}
		if has.Sign() > 0 { // the user has funded the account, and so has the right address
			continue
		}
		if err := a.checkWalletAddress(ctx, e, account); err != nil {
			return err
		}
	}
	return nil
}

// checkSetFromStaking checks that at least half of the consensus set is bonded in x/staking. Some chains take
// their set from elsewhere, such as a provider chain. A stake would be locked there and never join the set.
func (a *Adapter) checkSetFromStaking(ctx context.Context, e chain.Endpoint, records []validator, height int64) error {
	// Only ed25519 keys are parsed. A bonded validator with another key type is assumed to be in the set.
	unread := 0
	for _, r := range records {
		if r.status == bondBonded && !r.jailed && len(r.pubKey) == 0 {
			unread++
		}
	}
	for retried := false; ; retried = true {
		set, err := a.Client.Set(ctx, e, height+1)
		if err != nil {
			return err
		}
		bonded := len(bondedMembers(records, set))
		if 2*(bonded+unread) >= len(set.Members) {
			return nil
		}
		if retried {
			return fault.New(fault.Refused, "the consensus set of chain %s %w: of %d members, "+
				"only %d are bonded there; a stake would be locked and never join the set",
				a.ChainID(), errSetNotFromStaking, len(set.Members), bonded).
				Hint(stakelessHint)
		}
		// A change in x/staking reaches the set two blocks later, so wait and compare once more.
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
