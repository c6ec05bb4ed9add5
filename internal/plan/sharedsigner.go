package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// oneNodeEach returns the node that stands for each validator in the choice of a restart, so that power
// counts once and a validator's nodes restart one at a time. Among the nodes that are left, one that does
// not serve goes first.
//
// No signature shows which node has sent it. The restart of a serving node therefore counts as the loss
// of its validator's whole power, although the other nodes usually keep it signing.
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
