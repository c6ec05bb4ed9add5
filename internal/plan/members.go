package plan

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Holders returns the validators that have a stake or are in the consensus set, and are not
// retired. A tombstoned validator is left out, because its record remains after it has left.
func Holders(c *census.Census) (holders roster.Ordinals) {
	for _, v := range c.Validators {
		staked := v.Staked() && v.Record.Status != chain.Tombstoned
		if (staked || v.Member != nil || v.Elsewhere()) &&
			!c.Units.Order.IsRetired(v.Ordinal) {
			holders = append(holders, v.Ordinal)
		}
	}
	return holders
}

// Contradiction returns an error if status.members is not recorded yet, and a staked validator comes after an
// unstaked one in the network's order. A count selects the first validators in that order, so it would stake the
// one and unstake the other.
func Contradiction(c *census.Census) *fault.Error {
	order, holders := c.Units.Order, Holders(c)
	if order.HasMembers() || len(holders) == 0 || control.Disabled("order-matches-chain") {
		return nil
	}
	last := holders[len(holders)-1]
	unstaked := slices.DeleteFunc(order.Listed().And(c.Units.Asked()).Below(last).Without(holders), func(o int) bool {
		v := c.Get(o)
		return order.IsRetired(o) || v != nil && v.Record.Status == chain.Tombstoned
	})
	if len(unstaked) == 0 {
		return nil
	}
	names := strings.Join(order.Names(unstaked), ", ")
	err := fault.New(fault.Refused, "the order of the validators contradicts the chain: %s has a stake but follows %s, without a stake",
		order.Name(last), names)
	fix := "add " + names + " to spec.retired and set the count to"
	if order.Named() {
		fix = "move " + names + " after " + order.Name(last) + " in spec.workload.names and set the count to"
	}
	return err.Hint("%s %d; or stake all of them with: %s", fix, len(holders), remedy.Scale(len(holders)+len(unstaked)))
}

// CheckFirstPlan returns an error if a network's first operation, before status.members is recorded, would move a
// validator's stake by accident. explicit is true if the count was given as a parameter. In order, the validators
// that the operation removes by name are already retired.
func CheckFirstPlan(c *census.Census, order roster.Order, wanted roster.Ordinals, explicit bool) error {
	if order.HasMembers() {
		return nil
	}
	holders := Holders(c)
	dropped := slices.DeleteFunc(holders.Without(wanted), order.IsRetired)
	if err := Contradiction(c); err != nil && (!explicit || len(dropped) > 0) {
		return err
	}
	if !explicit && len(dropped) > 0 && slices.ContainsFunc(holders, order.IsRetired) {
		return fault.New(fault.Refused, "this run would also unstake %s: %d validators have a stake, more than the network's count",
			strings.Join(order.Names(dropped), ", "), len(holders)).
			Hint("accept the current validators first with: %s", remedy.Scale(len(holders)))
	}
	return nil
}
