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

// Departure decides which validators may be unstaked together.
type Departure struct {
	c          *census.Census
	budget     int
	power      quorum.Power
	leaving    []census.Validator
	stay       []int64        // the powers of the other members
	successors []chain.Member // the strongest first
}

// Depart returns the Departure of the given validators, in that order. Call census.Taker.ReadSuccessors first, so
// that it accounts for the waiting validators that would take their places.
func Depart(n *v1alpha1.ValidatorNetwork, c *census.Census, leaving []census.Validator) Departure {
	return Departure{
		c:          c,
		budget:     Budget(n.Spec.Safety),
		power:      c.Power,
		leaving:    leaving,
		stay:       Remaining(c, leaving),
		successors: c.Successors,
	}
}

// afterJoining returns the Departure as it will be after a plan's new validators have joined. power is the set's
// power at that point, and joined has the new validators' powers. This network's validators that are entering the
// set now are assumed to have entered it.
func (d Departure) afterJoining(power quorum.Power, joined []int64) Departure {
	entering := slices.DeleteFunc(Settling(d.c), func(v census.Validator) bool { return v.Member != nil })
	d.power, d.stay, d.successors = power, append(joined, d.stay...), without(d.successors, entering)
	return d
}

// Batch returns how many of the validators may leave now.
func (d Departure) Batch() int {
	return d.power.UnstakeBatch(Powers(d.c, d.leaving), d.stay, powersOf(d.successors), d.budget)
}

// After returns the remaining Departure once the first k validators have left. The waiting validators that take
// their places count as not signing.
func (d Departure) After(k int) Departure {
	parts := Powers(d.c, d.leaving[:k])
	d.successors = without(d.successors, d.leaving[:k])
	admitted := min(quorum.Places(parts), len(d.successors))
	d.power = d.power.Replace(quorum.Sum(parts), total(powersOf(d.successors[:admitted])))
	d.leaving, d.successors = d.leaving[k:], d.successors[admitted:]
	return d
}

// Refusal explains with numbers why the first validator may not leave.
func (d Departure) Refusal() error {
	c, p, v := d.c, d.power, d.leaving[0]
	who := fmt.Sprintf("unstaking %s (power %d)", c.Title(v.Ordinal), v.Power())
	if 3*v.Power() > p.Total {
		return fault.New(fault.Refused, "%s would remove more than a third of the total power of %d in one block, which light clients cannot follow", who, p.Total).
			Hint("first raise the total power to %d with more validators (%s), or undelegate a part of its stake",
				3*v.Power(), remedy.ScaleN())
	}
	when, hint := "without it", remedy.New("%s, or %s", remedy.FixNode.As("fix the validators that are not signing"), remedy.ChooseCount.As("keep more validators"))
	if d.budget > 0 {
		when = fmt.Sprintf("if %d of the %d remaining validators then failed,", d.budget, len(d.stay))
		hint = remedy.New("%s, %s, or %s",
			remedy.FixNode.As("fix the validators that are not signing"), remedy.ChooseCount.As("keep more validators"), remedy.Field("lower", "spec.safety.faultBudget"))
	}
	if v.Member != nil && len(d.successors) > 0 {
		next := d.successors[0]
		when = fmt.Sprintf("waiting validator %s (power %d) would take its place and may not sign; %s", d.title(next), next.Power, when)
		hint = remedy.New("%s; or %s, so that the waiting validator enters first",
			hint, remedy.RaiseMaxValidators.As("raise the staking parameter max_validators"))
	}
	return fault.New(fault.Refused,
		"%s could halt the chain: the total power is %d and %d is live; %s the live power would not exceed two thirds of %d; not signing: %s; no validator may leave now",
		who, p.Total, p.Live, when, d.After(1).power.Total, silentNames(c)).Hint("%s", hint)
}

func (d Departure) title(m chain.Member) string {
	if i := slices.IndexFunc(d.c.Validators, func(v census.Validator) bool { return v.Identity.Address == m.Address }); i >= 0 {
		return d.c.Title(d.c.Validators[i].Ordinal)
	}
	return cmp.Or(m.Address, "with another type of key")
}

func without(members []chain.Member, validators []census.Validator) []chain.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m chain.Member) bool {
		return slices.ContainsFunc(validators, func(v census.Validator) bool { return v.Identity.Address == m.Address })
	})
}

func powersOf(members []chain.Member) (powers []int64) {
	for _, m := range members {
		powers = append(powers, m.Power)
	}
	return powers
}
