package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Delegation is the stake of other accounts with a validator that leaves.
type Delegation struct {
	Validator string `json:"validator"`
	Amount    string `json:"amount"` // with its denomination
}

// Removed returns the validators whose removal affects delegators. It omits tombstoned validators, whose
// delegators have already stopped earning rewards.
func Removed(c *census.Census, wanted roster.Ordinals) []census.Validator {
	return slices.DeleteFunc(Leaving(c, wanted), func(v census.Validator) bool { return v.Record.Status == chain.Tombstoned })
}

// ProtectDelegations returns an error if the network protects delegations, and a run that the user
// has not confirmed would remove a validator.
func ProtectDelegations(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals, confirmed bool) error {
	if !n.Spec.Safety.ProtectDelegations || confirmed || control.Disabled("protect-delegations") {
		return nil
	}
	var titles []string
	for _, v := range Removed(c, wanted) {
		titles = append(titles, c.Title(v.Ordinal))
	}
	if titles == nil {
		return nil
	}
	return fault.New(fault.Refused, "spec.safety.protectDelegations prevents the removal of %s", fault.Names(titles)).
		Because("delegations stay with a removed validator, and earn no rewards").
		Hint("notify the delegators, then %s (in a workflow: -p abandonDelegations=true)",
			remedy.Parameter(operation.ParamAbandonDelegations, "run the command again with --abandon-delegations"))
}
