package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Departure decides which validators may be unstaked together, so that the chain keeps its quorum. If the active set is
// full, a waiting validator enters for each validator that leaves. That successor might not sign, so its power counts
// toward the total power, but not toward the signing power.
type Departure struct {
	observed        *census.Census
	faultBudget     int // how many additional validator failures the chain must tolerate during the removal
	power           quorum.Power
	leaving         []census.Validator
	remainingPowers []int64           // of the validators that stay in the consensus set
	successors      []chain.SetMember // the waiting validators, the strongest first
}

// NewDeparture returns a Departure in which the given validators leave in the given order. Call
// census.Collector.ReadWaitingValidators first, so that the Departure accounts for the waiting validators that would
// take their places.
func NewDeparture(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, leaving []census.Validator) Departure {
	return Departure{
		observed:        observed,
		faultBudget:     FaultBudget(vnet.Spec.Safety),
		power:           observed.Power,
		leaving:         leaving,
		remainingPowers: RemainingPowers(observed, leaving),
		successors:      observed.WaitingValidators,
	}
}

// afterJoining returns the Departure as it will be after a plan's new validators have joined. power is the consensus
// set's power at that point, and joined has the new validators' powers. Validators of this network that are already
// entering the set are assumed to have entered it.
func (d Departure) afterJoining(power quorum.Power, joined []int64) Departure {
	entering := slices.DeleteFunc(EnteringOrLeavingValidators(d.observed), func(validator census.Validator) bool { return validator.SetEntry != nil })
	d.power, d.remainingPowers, d.successors = power, append(joined, d.remainingPowers...), withoutValidators(d.successors, entering)
	return d
}

// NextBatchSize returns how many validators, counted from the start of d.leaving, can be unstaked safely now.
func (d Departure) NextBatchSize() int {
	return d.power.UnstakeBatchSize(Powers(d.observed, d.leaving), d.remainingPowers, memberPowers(d.successors), d.faultBudget)
}

// After returns the remaining Departure once the first count validators have left. The waiting validators that take
// their places count as not signing.
func (d Departure) After(count int) Departure {
	leavingPowers := Powers(d.observed, d.leaving[:count])
	d.successors = withoutValidators(d.successors, d.leaving[:count])
	admitted := min(quorum.OccupiedSlots(leavingPowers), len(d.successors))
	d.power = d.power.Replace(quorum.Sum(leavingPowers), sumPowers(memberPowers(d.successors[:admitted])))
	d.leaving, d.successors = d.leaving[count:], d.successors[admitted:]
	return d
}

// RefusalError returns the error that explains, with the voting powers, why the next validator must not leave.
func (d Departure) RefusalError() error {
	observed, power, validator := d.observed, d.power, d.leaving[0]
	action := fmt.Sprintf("unstaking %s (power %d)", observed.DisplayName(validator.Ordinal), validator.Power())
	if 3*validator.Power() > power.Total {
		return fault.New(fault.Refused, "%s would remove more than a third of the total power of %d in one block, which light clients cannot follow",
			action, power.Total).
			WithAdvice("first raise the total power to %d with more validators (%s), or undelegate a part of its stake",
				3*validator.Power(), remedy.ScaleN())
	}
	condition, advice := "without it", remedy.New("%s, or %s", remedy.FixNode.WithText("fix the validators that are not signing"),
		remedy.ChooseCount.WithText("keep more validators"))
	if d.faultBudget > 0 {
		condition = fmt.Sprintf("if %d of the %d remaining validators then failed,", d.faultBudget, len(d.remainingPowers))
		advice = remedy.New("%s, %s, or %s",
			remedy.FixNode.WithText("fix the validators that are not signing"), remedy.ChooseCount.WithText("keep more validators"),
			remedy.SetFieldTask("lower", "spec.safety.faultBudget"))
	}
	if validator.SetEntry != nil && len(d.successors) > 0 {
		next := d.successors[0]
		condition = fmt.Sprintf("waiting validator %s (power %d) would take its place and may not sign; %s", d.successorName(next), next.Power, condition)
		advice = remedy.New("%s; or %s, so that the waiting validator enters first",
			advice, remedy.RaiseMaxValidators.WithText("raise the staking parameter max_validators"))
	}
	return fault.New(fault.Refused,
		"%s could halt the chain: the total power is %d and %d is live; %s the live power would not exceed two thirds of %d; not signing: %s; no validator may leave now",
		action, power.Total, power.Live, condition, d.After(1).power.Total, nonSigningNames(observed)).WithAdvice("%s", advice)
}

// successorName returns the name of a waiting validator for a message.
func (d Departure) successorName(m chain.SetMember) string {
	if i := slices.IndexFunc(d.observed.Validators, func(validator census.Validator) bool { return validator.Identity.Address == m.Address }); i >= 0 {
		return d.observed.DisplayName(d.observed.Validators[i].Ordinal)
	}
	return cmp.Or(m.Address, "with another type of key")
}

func withoutValidators(members []chain.SetMember, validators []census.Validator) []chain.SetMember {
	return slices.DeleteFunc(slices.Clone(members), func(m chain.SetMember) bool {
		return slices.ContainsFunc(validators, func(validator census.Validator) bool { return validator.Identity.Address == m.Address })
	})
}

func memberPowers(members []chain.SetMember) (powers []int64) {
	for _, m := range members {
		powers = append(powers, m.Power)
	}
	return powers
}
