package plan

import (
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the checks and the error messages for adding a validator to the consensus set.

// UnsafeStakeError returns the error for a validator whose power cannot be added now without risking the quorum. A new
// validator does not sign at first, so the power that signs now must exceed two thirds of the new total. The message
// includes that calculation.
func UnsafeStakeError(current quorum.Power, power int64, ordinal int, observed *census.Census) error {
	// This is the largest power p for which 3*Live > 2*(Total+p).
	maxSafePower := max(0, (3*current.Live-1)/2-current.Total)
	action, reducePower := "staking", remedy.New("%s to that power", remedy.SetFieldTask("lower", "spec.stake.amount"))
	adviceIfAllSign := remedy.New("%s, then %s", reducePower, remedy.RunAgain)
	// The amount in the spec applies only to a new stake.
	if validator := observed.Get(ordinal); validator != nil && validator.StakingRecord.Status == chain.Jailed {
		action, reducePower = "unjailing", remedy.Text("undelegate from the validator with the chain's CLI until it has that power")
		adviceIfAllSign = remedy.New("%s, then %s; or replace the validator: %s", reducePower,
			remedy.RunAgain, remedy.Replace(observed.NodeStates.Layout.Name(ordinal)))
	}
	advice := remedy.New("%s, %s, or %s",
		remedy.FixNode.WithText("fix the validators that are not signing"), remedy.Wait.WithText("wait until the chain has jailed them"), reducePower)
	if current.Live == current.Total {
		advice = adviceIfAllSign
	}
	return fault.New(fault.Refused,
		"%s %s (power %d) could halt the chain: the live power of %d must be more than two thirds of %d, but 3*%d = %d is not above 2*%d = %d; not signing: %s; the largest power that may join now is %d",
		action, observed.DisplayName(ordinal), power, current.Live, current.Total+power,
		current.Live, 3*current.Live, current.Total+power, 2*(current.Total+power), nonSigningNames(observed), maxSafePower).
		WithAdvice("%s", advice)
}

// CheckOperatorsUnused returns an error if the operator account of a desired validator already has a validator with
// another consensus key.
func CheckOperatorsUnused(observed *census.Census, desired roster.Ordinals) error {
	for _, validator := range observed.Validators {
		if desired.Has(validator.Ordinal) && validator.OperatorHasOtherStake() {
			return fault.New(fault.Refused, "the operator of %s, %s, already has a validator with another consensus key",
				observed.DisplayName(validator.Ordinal), validator.Identity.Operator).
				WithAdvice("put a new operator key into the Secret, or move that validator to this network: %s",
					remedy.Handover(observed.NodeStates.Layout.Name(validator.Ordinal)).WithParameter(operation.ParamSide, "in"))
		}
	}
	return nil
}

// CheckNoOtherJailedCrashing returns an error for a replace operation while another validator is jailed and its pod
// crashes.
//
// Suppose that validator-1 and validator-2 are both jailed and crash, and the user replaces only validator-1. That
// operation is refused, because validator-2 should stay but cannot join the consensus set. A separate replacement of
// validator-2 is refused in the same way. So the error suggests replacing both in one operation.
//
// named are the validators that the user has asked to replace.
func CheckNoOtherJailedCrashing(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, op operation.Name, desired roster.Ordinals, named []string) error {
	if op != operation.Replace || vnet.Spec.Safety.Unjail {
		return nil
	}
	for _, validator := range JoiningValidators(observed, desired) {
		if validator.StakingRecord.Status == chain.Jailed && validator.Pod != nil && workload.IsCrashLooping(validator.Pod) {
			return fault.New(fault.Refused, "%s is jailed, and its pod crashes", observed.DisplayName(validator.Ordinal)).
				WithAdvice("%s and run %s, or replace it too: %s",
					remedy.FixNode.WithText("fix the cause"), remedy.Unjail(observed.NodeStates.Layout.Name(validator.Ordinal)),
					remedy.Replace(append(named, observed.NodeStates.Layout.Name(validator.Ordinal))...))
		}
	}
	return nil
}

// nonSigningNames lists the members of the consensus set that are not signing.
func nonSigningNames(observed *census.Census) string {
	var names []string
	for _, validator := range observed.Validators {
		if validator.SetEntry != nil && !observed.CountsAsLive(validator.Identity.Address) {
			names = append(names, observed.DisplayName(validator.Ordinal))
		}
	}
	for _, m := range observed.ExternalValidators() {
		if !observed.CountsAsLive(m.Address) {
			names = append(names, m.Address)
		}
	}
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
