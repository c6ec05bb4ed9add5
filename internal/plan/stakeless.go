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
func RefuseStakeless(op string, observed *census.Census, desired roster.Ordinals) error {
	for _, validator := range Joining(observed, desired) {
		if validator.Record.Stakeless && operation.Of(op).Stakes {
			return chain.RefuseStakeless("add " + observed.Title(validator.Ordinal))
		}
	}
	for _, validator := range Leaving(observed, desired) {
		if validator.Record.Stakeless && !operation.Of(op).OnlyStakes() {
			return chain.RefuseStakeless("remove " + observed.Title(validator.Ordinal))
		}
	}
	return nil
}
