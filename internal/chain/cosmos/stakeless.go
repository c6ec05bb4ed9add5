package cosmos

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// SetOption is the chain option that specifies whether x/staking determines the consensus set. It is configured,
// and not detected each time, so that one node's wrong response cannot hide every stake.
const SetOption = "validatorSet"

// The values of SetOption.
const (
	fromStaking   = "staking"
	fromConsensus = "consensus"
)

const stakelessHint = "to operate the validators without transactions, set the chain option " + SetOption + " to " + fromConsensus

var errSetNotFromStaking = errors.New("does not come from its x/staking module")

// Stakeless reports whether the options describe a chain whose set does not come from x/staking.
func Stakeless(options map[string]string) bool {
	return strings.TrimSpace(options[SetOption]) == fromConsensus
}

// checkStakeless compares only the prefixes, which the queries of x/slashing need.
func (a *Adapter) checkStakeless(ctx context.Context, e chain.Endpoint) error {
	problems, err := a.checkPrefixes(ctx, e, nil)
	if problems != nil {
		return fault.New(fault.Config, "the chain options do not match chain %s: %s", a.ChainID(), strings.Join(problems, "; ")).
			Hint("correct spec.chain.options of the ValidatorNetwork")
	}
	return err
}

// surveyStaking reads x/staking, and reports whether that module determines the consensus set. fromModule is
// false only if the options specify so, if the chain has no x/staking, or if its validators are not those of the set.
func (a *Adapter) surveyStaking(ctx context.Context, e chain.Endpoint) (s stakingState, fromModule bool, err error) {
	if a.stakeless {
		return s, false, nil
	}
	s, err = a.readStaking(ctx, e)
	if err == nil {
		err = a.checkSetFromStaking(ctx, e, s.records, s.height)
	}
	if isUnknownPath(err) || errors.Is(err, errSetNotFromStaking) {
		return s, false, nil
	}
	return s, true, err
}

func stakelessOptions(p addressPrefixes) map[string]string {
	account := cmp.Or(p.account, strings.TrimSuffix(p.consensus, "valcons"), defaults["bech32Prefix"])
	options := map[string]string{SetOption: fromConsensus, "bech32Prefix": account}
	if p.consensus != "" && p.consensus != account+"valcons" {
		options["consensusPrefix"] = p.consensus
	}
	return options
}
