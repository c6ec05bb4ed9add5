package plan

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// RefuseStakeless returns an error if an operation needs a staking transaction on a chain whose validator set is
// not decided by stake, such as a proof-of-authority or consumer chain. An operation that only starts or stops
// pods is allowed.
func RefuseStakeless(op string, c *census.Census, wanted roster.Ordinals) error {
	for _, v := range Joining(c, wanted) {
		if v.Record.Stakeless && operation.Of(op).Stakes {
			return chain.RefuseStakeless("add " + c.Title(v.Ordinal))
		}
	}
	for _, v := range Leaving(c, wanted) {
		if v.Record.Stakeless && !operation.Of(op).OnlyStakes() {
			return chain.RefuseStakeless("remove " + c.Title(v.Ordinal))
		}
	}
	return nil
}
