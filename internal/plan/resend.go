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

// CheckResend returns an error if it is no longer safe to send a batch's transactions again, after they have had no
// effect. Validators may have failed since the batch was chosen, so only the power that has signed the latest commits
// counts. stakePower is the voting power of a new stake.
func RefuseResend(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, kind v1alpha1.TxKind, batch roster.Ordinals, stakePower int64) error {
	if kind == v1alpha1.TxRotate {
		return RefuseRestart(vnet, observed, batch[0])
	}
	observed = observed.Confirmed()
	if kind == v1alpha1.TxUnstake {
		leaving := slices.DeleteFunc(slices.Clone(observed.Validators), func(validator census.Validator) bool {
			return !batch.Has(validator.Ordinal) || validator.Member == nil
		})
		departure := Depart(vnet, observed, leaving)
		if safeCount := departure.Batch(); safeCount < len(leaving) {
			departure.leaving = leaving[safeCount:]
			return departure.Refusal()
		}
		return nil
	}
	after := observed.Power
	for _, validator := range Settling(observed) {
		if validator.Member == nil {
			after.Total += cmp.Or(validator.Record.Power, stakePower)
		}
	}
	for _, validator := range Joining(observed, batch) {
		if synced, reason := observed.Synced(&validator); !synced {
			return fault.New(fault.Refused, "the node of %s %s, so the validator would not sign", observed.Title(validator.Ordinal), reason).
				Hint("find the cause with: %s", remedy.Status())
		}
		power := JoinPower(validator, stakePower)
		if !after.MayStake(power) {
			return RefuseStake(after, power, validator.Ordinal, observed)
		}
		after.Total += power
	}
	return nil
}
