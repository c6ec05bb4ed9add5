package plan

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// RequireStakingChain returns an error if an operation needs a staking transaction on a chain whose validator set is
// not decided by stake, such as a proof-of-authority or consumer chain. An operation that only starts or stops
// pods is allowed.
func RequireStakingChain(op string, observed *census.Census, desired roster.Ordinals) error {
	for _, validator := range JoiningValidators(observed, desired) {
		if validator.StakingRecord.Stakeless && operation.Get(op).Stakes {
			return chain.StakelessChainError("add " + observed.DisplayName(validator.Ordinal))
		}
	}
	for _, validator := range LeavingValidators(observed, desired) {
		if validator.StakingRecord.Stakeless && !operation.Get(op).OnlyStakes() {
			return chain.StakelessChainError("remove " + observed.DisplayName(validator.Ordinal))
		}
	}
	return nil
}
