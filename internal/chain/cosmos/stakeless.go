package cosmos

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file supports chains whose consensus set does not come from x/staking, such as proof-of-authority chains and
// consumer chains. Rollcall calls them stakeless, and sends no transactions on them.

// ValidatorSetOption is the chain option that specifies whether x/staking determines the consensus set. Rollcall does
// not ask the chain on every use, because one wrong response from a node could then make it treat a proof-of-stake
// chain as stakeless.
const ValidatorSetOption = "validatorSet"

// The values of ValidatorSetOption.
const (
	setFromStaking   = "staking"
	setFromConsensus = "consensus"
)

const stakelessAdvice = "to operate the validators without transactions, set the chain option " + ValidatorSetOption + " to " + setFromConsensus

var errSetNotFromStaking = errors.New("does not come from its x/staking module")

// IsStakeless reports whether the options describe a chain whose set does not come from x/staking.
func IsStakeless(options map[string]string) bool {
	return strings.TrimSpace(options[ValidatorSetOption]) == setFromConsensus
}

// checkStakeless does the work of Adapter.Check on a stakeless chain. It compares only the configured address prefixes
// with those of the chain, because queries to x/slashing still need the right prefixes.
func (a *Adapter) checkStakeless(ctx context.Context, endpoint chain.Endpoint) error {
	problems, err := a.checkPrefixes(ctx, endpoint, nil)
	if problems != nil {
		return fault.New(fault.Config, "the chain options do not match chain %s: %s", a.ChainID(), strings.Join(problems, "; ")).
			WithAdvice("correct spec.chain.options of the ValidatorNetwork")
	}
	return err
}

// detectStaking reads x/staking, and reports whether that module determines the consensus set. determinesSet is false
// in three cases: the options declare the chain stakeless, the chain has no x/staking, or the module's validators
// differ from the members of the consensus set.
func (a *Adapter) detectStaking(ctx context.Context, endpoint chain.Endpoint) (staking stakingState, determinesSet bool, err error) {
	if a.stakeless {
		return staking, false, nil
	}
	staking, err = a.readStaking(ctx, endpoint)
	if err == nil {
		err = a.checkSetFromStaking(ctx, endpoint, staking.records, staking.height)
	}
	if isUnknownPath(err) || errors.Is(err, errSetNotFromStaking) {
		return staking, false, nil
	}
	return staking, true, err
}

// stakelessOptions returns the chain options for a chain without staking that has the given prefixes.
func stakelessOptions(prefixes addressPrefixes) map[string]string {
	account := cmp.Or(prefixes.account, strings.TrimSuffix(prefixes.consensus, "valcons"), optionDefaults["bech32Prefix"])
	options := map[string]string{ValidatorSetOption: setFromConsensus, "bech32Prefix": account}
	if prefixes.consensus != "" && prefixes.consensus != account+"valcons" {
		options["consensusPrefix"] = prefixes.consensus
	}
	return options
}
