package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// oneNodePerValidator selects one node for each validator, since several nodes may share a validator's remote signer.
// The validator's power then counts once, and its nodes restart one at a time. The parameter remaining lists the nodes
// that have yet to restart. The function prefers those nodes, and among them a node that is not ready or not synced.
//
// A signature does not show which node sent it. Restarting a working node therefore counts as losing the validator's
// whole power, although the other nodes usually keep signing.
func oneNodePerValidator(observed *census.Census, remaining roster.Ordinals) []census.Validator {
	if len(observed.AuxiliaryNodes) == 0 {
		return observed.Validators
	}
	chosen := make([]census.Validator, len(observed.Validators))
	for i, validator := range observed.Validators {
		toRestart := slices.DeleteFunc(observed.NodesOf(validator), func(node census.Validator) bool { return !remaining.Has(node.Ordinal) })
		switch failingIndex := slices.IndexFunc(toRestart, func(node census.Validator) bool { return !observed.IsReadyAndSynced(node) }); {
		case len(toRestart) == 0:
			chosen[i] = observed.WorkingNodeOf(validator)
		case failingIndex >= 0 && !guardswitch.DisabledByTest("failing-node-first"):
			chosen[i] = toRestart[failingIndex]
		default:
			chosen[i] = toRestart[0]
		}
	}
	return chosen
}
