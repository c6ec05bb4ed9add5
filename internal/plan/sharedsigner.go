package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// oneNodeEach selects one node for each validator, since several nodes may share a validator's remote signer.
// Power then counts once, and a validator's nodes restart one at a time. Among the nodes that are left to restart,
// a failing node goes first.
//
// A signature does not show which node sent it. Restarting a working node therefore counts as losing the
// validator's whole power, although the other nodes usually keep signing.
func oneNodeEach(c *census.Census, left roster.Ordinals) []census.Validator {
	if len(c.Further) == 0 {
		return c.Validators
	}
	chosen := make([]census.Validator, len(c.Validators))
	for i, v := range c.Validators {
		due := slices.DeleteFunc(c.NodesOf(v), func(node census.Validator) bool { return !left.Has(node.Ordinal) })
		switch failing := slices.IndexFunc(due, func(node census.Validator) bool { return !c.Serves(node) }); {
		case len(due) == 0:
			chosen[i] = c.Serving(v)
		case failing >= 0 && !control.Disabled("failing-node-first"):
			chosen[i] = due[failing]
		default:
			chosen[i] = due[0]
		}
	}
	return chosen
}
