package plan

import (
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// RefuseStakeless refuses a change of the members that needs a transaction on a chain whose consensus
// set no stake decides. A change that only follows the set, by starting or stopping pods, passes.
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
