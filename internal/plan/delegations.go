package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Delegation is the total stake that other accounts have delegated to a validator that is being removed.
type Delegation struct {
	Validator string `json:"validator"`
	Amount    string `json:"amount"` // with its denomination
}

// LeavingWithDelegators returns the validators that must be removed to reach the desired validators, and whose removal
// affects delegators. It omits tombstoned validators, whose delegators have already stopped earning rewards.
func LeavingWithDelegators(observed *census.Census, desired roster.Ordinals) []census.Validator {
	return slices.DeleteFunc(LeavingValidators(observed, desired), func(validator census.Validator) bool {
		return validator.StakingRecord.Status == chain.Tombstoned
	})
}

// CheckDelegationsProtected returns an error if spec.safety.protectDelegations is set, and scaling to the desired
// validators would remove a validator. If confirmed is true, the user has accepted that, and the result is nil.
func CheckDelegationsProtected(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals, confirmed bool) error {
	if !vnet.Spec.Safety.ProtectDelegations || confirmed || guardswitch.DisabledByTest("protect-delegations") {
		return nil
	}
	var displayNames []string
	for _, validator := range LeavingWithDelegators(observed, desired) {
		displayNames = append(displayNames, observed.DisplayName(validator.Ordinal))
	}
	if displayNames == nil {
		return nil
	}
	return fault.New(fault.Refused, "spec.safety.protectDelegations prevents the removal of %s", fault.JoinNames(displayNames)).
		Because("delegations stay with a removed validator, and earn no rewards").
		WithAdvice("notify the delegators, then %s (in a workflow: -p abandonDelegations=true)",
			remedy.SetParameterTask(operation.ParamAbandonDelegations, "run the command again with --abandon-delegations"))
}
