package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file handles manual changes: stakes and unstakes that were made outside Rollcall. JoiningValidators and
// LeavingValidators omit them, so no step undoes a manual change until a user's request has accepted it as a task.

// ManualChanges returns the validators whose manual change contradicts the desired validators.
func ManualChanges(observed *census.Census, desired roster.Ordinals) (changed []census.Validator) {
	for _, validator := range observed.Validators {
		if validator.IsChangedManually && desired.Has(validator.Ordinal) != validator.IsStaked() {
			changed = append(changed, validator)
		}
	}
	return changed
}

// DescribeManualChange returns what happened to a validator, and the commands that keep and undo that change.
func DescribeManualChange(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator census.Validator) (observation string, advice remedy.Advice) {
	const commands = "to keep that, run %s; to undo it, run %s"
	name := observed.NodeStates.Layout.Name(validator.Ordinal)
	if validator.IsStaked() {
		return "was staked outside Rollcall", remedy.New(commands, remedy.Reinstate(name), remedy.Remove(name))
	}
	acceptedCount := cmp.Or(len(vnet.Status.Members), observed.CurrentValidatorCount())
	return "was unstaked outside Rollcall", remedy.New(commands, remedy.Remove(name), remedy.Scale(acceptedCount))
}

// RequireNoManualChange returns an error if a manual change keeps the network from having the desired validators.
func RequireNoManualChange(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals) error {
	if changed := ManualChanges(observed, desired); len(changed) > 0 {
		return manualChangeError(vnet, observed, changed[0], fmt.Sprintf("the network cannot reach %s", CountNoun(len(desired), "validator")))
	}
	return nil
}

// CheckManualChanges returns an error if an operation cannot leave the manual changes as they are. It would stop the pod
// of a validator that was staked manually, or move stake for a new count that it cannot reach. A scale-up by reconcile
// is not refused, because it also starts missing pods.
func CheckManualChanges(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, op operation.Name, desired roster.Ordinals, isRepair bool) error {
	kind, states := operation.Get(op), observed.NodeStates
	changing := LeavingValidators(observed, desired)
	if kind.OnlyStakes() {
		changing = JoiningValidators(observed, desired)
	} else {
		stopped := states.ExpectedValidators().Without(states.ValidatorsAfterScaling(desired))
		changed := ManualChanges(observed, desired)
		if i := slices.IndexFunc(changed, func(v census.Validator) bool { return stopped.Has(v.Ordinal) }); i >= 0 {
			return manualChangeError(vnet, observed, changed[i], "this "+string(op)+" would stop a staked validator's pod")
		}
	}
	setsNewCount := kind.HasCountAsGoal() && len(desired) != len(vnet.Status.Members)
	if !setsNewCount || len(changing) == 0 || isRepair && kind.OnlyStakes() {
		return nil
	}
	return RequireNoManualChange(vnet, observed, desired)
}

func manualChangeError(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator census.Validator, consequence string) error {
	observation, advice := DescribeManualChange(vnet, observed, validator)
	return fault.New(fault.Refused, "%s", consequence).
		Because("%s %s", observed.NodeStates.Layout.Name(validator.Ordinal), observation).WithAdvice("%s", advice)
}
