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

// This file compares the chain options (spec.chain.options) with the running chain, so that a wrong prefix,
// denomination or key is reported before any transaction is sent.

const (
	pathAccountPrefix = "/cosmos.auth.v1beta1.Query/Bech32Prefix"
	pathSigningInfos  = "/cosmos.slashing.v1beta1.Query/SigningInfos"
)

// Check implements chain.Adapter. One error lists all wrong options.
func (a *Adapter) Check(ctx context.Context, validators []chain.Identity) error {
	if a.stakeless {
		return a.TryEndpoints(ctx, a.checkStakeless)
	}
	return a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		staking, err := a.readStaking(ctx, endpoint)
		if err != nil {
			return err
		}
		if _, err := a.operatorKeyTypeURL(ctx, endpoint); err != nil {
			return err
		}
		problems, err := a.checkPrefixes(ctx, endpoint, staking.records)
		if err != nil {
			return err
		}
		if staking.denom != a.denom {
			problems = append(problems, fmt.Sprintf("denom must be %s, not %s", staking.denom, a.denom))
		}
		if a.gasPrice != nil {
			feeMarket, err := a.queryFeeMarket(ctx, endpoint, dynamicFeeModules)
			if err != nil {
				return err
			}
			if problem := feeMarket.priceProblem(*a.gasPrice); problem != "" {
				problems = append(problems, problem)
			}
		}
		problems = append(problems, a.checkPowerReduction(staking.records, staking.set)...)
		advice := "correct spec.chain.options of the ValidatorNetwork"
		if operatorProblems := a.checkOperators(staking.records, validators); operatorProblems != nil {
			problems = append(problems, operatorProblems...)
			advice += ", or put the operator key that owns the stake into the validator's Secret"
		}
		if problems != nil {
			return fault.New(fault.Config, "the chain options do not match chain %s: %s", a.ChainID(), strings.Join(problems, "; ")).
				WithAdvice("%s", advice)
		}
		if err := a.checkSetFromStaking(ctx, endpoint, staking.records, staking.height); err != nil {
			return err
		}
		return a.checkAccounts(ctx, endpoint, staking.records, validators)
	})
}

// stakingState is the state of x/staking at one height, with the consensus set of the next height.
type stakingState struct {
	stakingModuleParams
	height  int64
	records []validator
	set     chain.Set
}

func (a *Adapter) readStaking(ctx context.Context, endpoint chain.Endpoint) (staking stakingState, err error) {
	if staking.stakingModuleParams, staking.height, err = queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams); err != nil {
		return staking, err
	}
	if staking.records, err = a.queryValidators(ctx, endpoint, staking.height); err != nil {
		return staking, err
	}
	staking.set, err = a.Client.Set(ctx, endpoint, staking.height+1)
	return staking, err
}

// addressPrefixes are a chain's Bech32 prefixes. A prefix is empty if the chain does not report it.
type addressPrefixes struct{ account, operator, consensus string }

func (a *Adapter) queryPrefixes(ctx context.Context, endpoint chain.Endpoint, records []validator) (prefixes addressPrefixes, err error) {
	prefixes.account, _, err = queryAs(ctx, a, endpoint, pathAccountPrefix, nil, atLatestHeight, nestedStringParser(fieldQueryResult))
	if err != nil && !fault.HasCode(err, fault.Chain) {
		return prefixes, err
	}
	// No query reports the consensus prefix, so it is taken from the address in the first signing info of x/slashing.
	firstInfo := message(nil).addMessage(fieldSigningInfosPagination, message(nil).addUint(fieldPageLimit, 1))
	valcons, _, err := queryAs(ctx, a, endpoint, pathSigningInfos, firstInfo, atLatestHeight, nestedStringParser(fieldQueryResult, fieldSigningAddress))
	if err != nil && !fault.HasCode(err, fault.Chain) {
		return prefixes, err
	}
	prefixes.consensus = prefixOf(valcons)
	if len(records) > 0 {
		prefixes.operator = prefixOf(records[0].operator)
	}
	return prefixes, nil
}

// checkPrefixes compares the configured Bech32 prefixes with the chain's.
func (a *Adapter) checkPrefixes(ctx context.Context, endpoint chain.Endpoint, records []validator) (problems []string, err error) {
	prefixes, err := a.queryPrefixes(ctx, endpoint, records)
	if err != nil {
		return nil, err
	}
	for _, comparison := range []struct{ option, configured, actual, derived string }{
		{"bech32Prefix", a.accountPrefix, prefixes.account, a.accountPrefix},
		{"validatorPrefix", a.validatorPrefix, prefixes.operator, prefixes.account + "valoper"},
		{"consensusPrefix", a.consensusPrefix, prefixes.consensus, prefixes.account + "valcons"},
	} {
		if comparison.actual == "" || comparison.actual == comparison.configured {
			continue
		}
		// By default, the other two prefixes are bech32Prefix plus "valoper" or "valcons". If bech32Prefix is wrong,
		// and the chain follows that pattern, only bech32Prefix is reported.
		accountPrefixWrong := prefixes.account != "" && prefixes.account != a.accountPrefix
		if !accountPrefixWrong || comparison.actual != comparison.derived {
			problems = append(problems, fmt.Sprintf("%s must be %s, not %s", comparison.option, comparison.actual, comparison.configured))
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

// bondedMembers maps each bonded validator that is in the consensus set to its entry in that set.
func bondedMembers(records []validator, set chain.Set) map[*validator]chain.SetMember {
	members := map[*validator]chain.SetMember{}
	for i := range records {
		record := &records[i]
		if record.status != bondBonded || record.jailed || len(record.pubKey) == 0 {
			continue
		}
		if member, ok := set.Find(keys.Address(record.pubKey)); ok {
			members[record] = member
		}
	}
	return members
}

// detectPowerReduction returns the power reduction that converts the validators' tokens to their power in the set. It
// tries the option powerReduction, and then the powers of ten. It returns nil if no value fits. A value needs to fit
// only a majority of the validators, because some stakes may have changed since the set was computed.
func (a *Adapter) detectPowerReduction(records []validator, set chain.Set) *big.Int {
	members := bondedMembers(records, set)
	fits := func(reduction *big.Int) bool {
		matching := 0
		for record, member := range members {
			if new(big.Int).Quo(record.tokens, reduction).Cmp(big.NewInt(member.Power)) == 0 {
				matching++
			}
		}
		return 2*matching > len(members)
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
	return nil // no value fits, for example because the stakes are changing
}

// checkPowerReduction compares the option powerReduction with the value that detectPowerReduction finds.
func (a *Adapter) checkPowerReduction(records []validator, set chain.Set) []string {
	if actual := a.detectPowerReduction(records, set); actual != nil && actual.Cmp(a.powerReduction) != 0 {
		return []string{fmt.Sprintf("powerReduction must be %s, not %s", actual, a.powerReduction)}
	}
	return nil
}

// checkOperators finds validators whose operator on the chain differs from the operator that Rollcall has derived.
func (a *Adapter) checkOperators(records []validator, validators []chain.Identity) (problems []string) {
	var unexplained []string // problems that no change of an option explains
	for _, id := range validators {
		i := indexOfKey(records, id.Address)
		if i < 0 || records[i].operator == id.Operator || prefixOf(records[i].operator) != prefixOf(id.Operator) {
			continue
		}
		chainOperator := records[i].operator
		if problem := a.optionsForOperator(id.Address, chainOperator); problem != "" {
			if !slices.Contains(problems, problem) {
				problems = append(problems, problem)
			}
			continue
		}
		if op, ok := a.cachedOperator(id.Address); ok && op.key == nil {
			unexplained = append(unexplained, fmt.Sprintf("consensus key %s (%s) is staked by %s, but spec.stake.validators or the roster has operator %s",
				id.Address, records[i].moniker, chainOperator, id.Operator))
			continue
		}
		unexplained = append(unexplained, fmt.Sprintf("consensus key %s (%s) is staked by %s, "+
			"but the operator key in its Secret derives %s with coinType %d",
			id.Address, records[i].moniker, chainOperator, id.Operator, a.coinType))
	}
	if unexplained != nil {
		problems = append(problems, fault.JoinClauses(unexplained))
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

// optionsForOperator describes the option values with which a validator's operator key would derive the address
// chainOperator, for example "coinType must be 60, not 118". The result is empty if there are no such values, or if
// Identity was not called with that key.
func (a *Adapter) optionsForOperator(consensusAddress, chainOperator string) string {
	op, ok := a.cachedOperator(consensusAddress)
	if !ok {
		return ""
	}
	for _, candidate := range append(a.derivationVariants(op, a.usesEthereumKeys), a.derivationVariants(op, !a.usesEthereumKeys)...) {
		if candidate.valoper == chainOperator {
			return candidate.options
		}
	}
	return ""
}

// checkAccounts returns an error if the user might send funds to a wrongly derived address; see checkWalletAddress. It
// checks only the operators that have neither a validator nor funds yet.
func (a *Adapter) checkAccounts(ctx context.Context, endpoint chain.Endpoint, records []validator, validators []chain.Identity) error {
	staked := map[string]bool{"": true} // an unknown operator has no account to check
	for _, record := range records {
		staked[record.operator] = true
	}
	if a.keyTypeConfigured || !slices.ContainsFunc(validators, func(id chain.Identity) bool { return !staked[id.Operator] }) {
		return nil
	}
	if ethereum, err := a.hasEthereumKeys(ctx, endpoint); err != nil || !ethereum {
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
		balance, err := a.queryBalance(ctx, endpoint, account, a.denom, atLatestHeight)
		if err != nil {
			return err
		}
		if balance.Sign() > 0 { // the user has funded the account, and so has the right address
			continue
		}
		if err := a.checkWalletAddress(ctx, endpoint, account); err != nil {
			return err
		}
	}
	return nil
}

// checkSetFromStaking checks that at least half of the consensus set is bonded in x/staking. Some chains take their
// set from elsewhere, such as a provider chain. On such a chain a stake would lock the tokens, and the validator would
// never join the set.
func (a *Adapter) checkSetFromStaking(ctx context.Context, endpoint chain.Endpoint, records []validator, height int64) error {
	// Only ed25519 keys are parsed. A bonded validator with another key type is assumed to be in the set.
	otherKeyTypes := 0
	for _, record := range records {
		if record.status == bondBonded && !record.jailed && len(record.pubKey) == 0 {
			otherKeyTypes++
		}
	}
	for retried := false; ; retried = true {
		set, err := a.Client.Set(ctx, endpoint, height+1)
		if err != nil {
			return err
		}
		bonded := len(bondedMembers(records, set))
		if 2*(bonded+otherKeyTypes) >= len(set.Members) {
			return nil
		}
		if retried {
			return fault.New(fault.Refused, "the consensus set of chain %s %w: of %d members, "+
				"only %d are bonded there; a stake would be locked and never join the set",
				a.ChainID(), errSetNotFromStaking, len(set.Members), bonded).
				WithAdvice(stakelessAdvice)
		}
		// A change in x/staking reaches the set two blocks later, so wait and compare once more.
		targetHeight := height + comet.ChangeDelay
		if err := a.AwaitBlock(ctx, comet.ChangeDelay+1, func(ctx context.Context, endpoint chain.Endpoint) (bool, error) {
			node, err := a.Status(ctx, endpoint)
			return node.Height >= targetHeight, err
		}); err != nil {
			return err
		}
		height = targetHeight - 1
	}
}
