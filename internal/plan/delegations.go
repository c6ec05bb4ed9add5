package plan

import (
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

// CheckDelegationsProtected returns an error if scaling to the desired validators needs the user's confirmation, because
// it removes a validator with delegations of other accounts. With spec.safety.protectDelegations, every validator counts
// as such. The caller must have read the delegations of the leaving validators.
func CheckDelegationsProtected(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals) error {
	var displayNames, amounts []string
	for _, validator := range LeavingValidators(observed, desired) {
		// The delegators of a tombstoned validator have already stopped earning rewards.
		if validator.StakingRecord.Status == chain.Tombstoned || validator.Delegated == "" && !vnet.Spec.Safety.ProtectDelegations {
			continue
		}
		displayNames = append(displayNames, observed.DisplayName(validator.Ordinal))
		if validator.Delegated != "" {
			amounts = append(amounts, validator.Delegated+" to "+observed.NodeStates.Layout.Name(validator.Ordinal))
		}
	}
	if displayNames == nil || guardswitch.DisabledByTest("protect-delegations") {
		return nil
	}
	cause := "spec.safety.protectDelegations is set"
	if amounts != nil {
		cause = "other accounts have delegated " + fault.JoinNames(amounts) + ", which would stop earning rewards"
	}
	return fault.New(fault.Refused, "the removal of %s needs a confirmation", fault.JoinNames(displayNames)).Because("%s", cause).
		WithAdvice("notify the delegators, then %s (in a workflow: -p abandonDelegations=true)",
			remedy.SetParameterTask(operation.ParamAbandonDelegations, "run the command again with --abandon-delegations"))
}
