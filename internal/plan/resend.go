package plan

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// RefuseResend returns why the transactions of a batch that have had no effect yet must not be sent again.
// Validators may have failed since the batch was chosen, so only the confirmed voting power counts. stake is the
// voting power of a new stake.
func RefuseResend(n *v1alpha1.ValidatorNetwork, c *census.Census, kind v1alpha1.TxKind, batch roster.Ordinals, stake int64) error {
	if kind == v1alpha1.TxRotate {
		return RefuseRestart(n, c, batch[0])
	}
	c = c.Confirmed()
	if kind == v1alpha1.TxUnstake {
		leaving := slices.DeleteFunc(slices.Clone(c.Validators), func(v census.Validator) bool {
			return !batch.Has(v.Ordinal) || v.Member == nil
		})
		d := Depart(n, c, leaving)
		if k := d.Batch(); k < len(leaving) {
			d.leaving = leaving[k:]
			return d.Refusal()
		}
		return nil
	}
	after := c.Power
	for _, v := range Settling(c) {
		if v.Member == nil {
			after.Total += cmp.Or(v.Record.Power, stake)
		}
	}
	for _, v := range Joining(c, batch) {
		if synced, why := c.Synced(&v); !synced {
			return fault.New(fault.Refused, "the node of %s %s, so the validator would not sign", c.Title(v.Ordinal), why).
				Hint("find the cause with: %s", remedy.Status())
		}
		power := JoinPower(v, stake)
		if !after.MayStake(power) {
			return RefuseStake(after, power, v.Ordinal, c)
		}
		after.Total += power
	}
	return nil
}
