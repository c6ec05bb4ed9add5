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

// RefuseStake returns the error for a validator whose power cannot be added now without risking the quorum. The
// message includes the calculation.
func RefuseStake(p quorum.Power, power int64, ordinal int, c *census.Census) error {
	largest := max(0, (3*p.Live-1)/2-p.Total)
	action, reduce := "staking", remedy.New("%s to that power", remedy.Field("lower", "spec.stake.amount"))
	alone := remedy.New("%s, then %s", reduce, remedy.Again)
	// The amount in the spec applies only to a new stake.
	if v := c.Get(ordinal); v != nil && v.Record.Status == chain.Jailed {
		action, reduce = "unjailing", remedy.Text("undelegate from the validator with the chain's CLI until it has that power")
		alone = remedy.New("%s, then %s; or replace the validator: %s", reduce, remedy.Again, remedy.Replace(c.Units.Order.Name(ordinal)))
	}
	hint := remedy.New("%s, %s, or %s",
		remedy.FixNode.As("fix the validators that are not signing"), remedy.Wait.As("wait until the chain has jailed them"), reduce)
	if p.Live == p.Total {
		hint = alone
	}
	return fault.New(fault.Refused,
		"%s %s (power %d) could halt the chain: the live power of %d must be more than two thirds of %d, but 3*%d = %d is not above 2*%d = %d; not signing: %s; the largest power that may join now is %d",
		action, c.Title(ordinal), power, p.Live, p.Total+power, p.Live, 3*p.Live, p.Total+power, 2*(p.Total+power), silentNames(c), largest).
		Hint("%s", hint)
}

// RefuseStakedOperators refuses a desired validator whose operator already has a validator elsewhere.
func RefuseStakedOperators(c *census.Census, wanted roster.Ordinals) error {
	for _, v := range c.Validators {
		if wanted.Has(v.Ordinal) && v.OperatorStakedElsewhere() {
			return fault.New(fault.Refused, "the operator of %s, %s, already has a validator with another consensus key",
				c.Title(v.Ordinal), v.Identity.Operator).
				Hint("put a new operator key into the Secret, or move that validator to this network: %s",
					remedy.Handover(c.Units.Order.Name(v.Ordinal)).With(operation.ParamSide, "in"))
		}
	}
	return nil
}

// RefuseBesideJailed returns an error for a replacement while another validator is jailed and its pod crashes.
// That validator may need a replacement too, and two separate replacements would block each other.
func RefuseBesideJailed(n *v1alpha1.ValidatorNetwork, c *census.Census, op operation.Name, wanted roster.Ordinals, named []string) error {
	if op != operation.Replace || n.Spec.Safety.Unjail {
		return nil
	}
	for _, v := range Joining(c, wanted) {
		if v.Record.Status == chain.Jailed && v.Pod != nil && workload.CrashLooping(v.Pod) {
			return fault.New(fault.Refused, "%s is jailed, and its pod crashes", c.Title(v.Ordinal)).
				Hint("%s and run %s, or replace it too: %s",
					remedy.FixNode.As("fix the cause"), remedy.Unjail(c.Units.Order.Name(v.Ordinal)), remedy.Replace(append(named, c.Units.Order.Name(v.Ordinal))...))
		}
	}
	return nil
}

// silentNames lists the members of the consensus set that are not signing.
func silentNames(c *census.Census) string {
	var names []string
	for _, v := range c.Validators {
		if v.Member != nil && !c.Alive(v.Identity.Address) {
			names = append(names, c.Title(v.Ordinal))
		}
	}
	for _, m := range c.External() {
		if !c.Alive(m.Address) {
			names = append(names, m.Address)
		}
	}
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
