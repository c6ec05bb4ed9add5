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

// CheckResend returns an error if a batch's transactions, which were sent but have had no effect, cannot be sent again
// safely. Validators may have failed since the batch was chosen, so only the power that has signed the latest commits
// counts. stakePower is the voting power of a new stake.
func CheckResend(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, kind v1alpha1.TxKind, batch roster.Ordinals, stakePower int64) error {
	if kind == v1alpha1.TxRotate {
		return CheckRestart(vnet, observed, batch[0])
	}
	observed = observed.WithConfirmedPower()
	if kind == v1alpha1.TxUnstake {
		leaving := slices.DeleteFunc(slices.Clone(observed.Validators), func(validator census.Validator) bool {
			return !batch.Has(validator.Ordinal) || validator.SetEntry == nil
		})
		departure := NewDeparture(vnet, observed, leaving)
		if safeCount := departure.NextBatchSize(); safeCount < len(leaving) {
			departure.leaving = leaving[safeCount:]
			return departure.RefusalError()
		}
		return nil
	}
	// The transactions stake or unjail validators. A validator that is about to enter the set raises the total power,
	// but is not assumed to sign.
	after := observed.Power
	for _, validator := range EnteringOrLeavingValidators(observed) {
		if validator.SetEntry == nil {
			after.Total += cmp.Or(validator.StakingRecord.Power, stakePower)
		}
	}
	for _, validator := range observed.Validators {
		if !batch.Has(validator.Ordinal) || !needsTxToJoin(validator) {
			continue
		}
		if synced, reason := observed.IsSynced(&validator); !synced {
			return fault.New(fault.Refused, "the node of %s %s, so the validator would not sign", observed.DisplayName(validator.Ordinal), reason).
				WithAdvice("find the cause with: %s", remedy.Status())
		}
		power := JoinPower(validator, stakePower)
		if !after.IsSafeToStake(power) {
			return UnsafeStakeError(after, power, validator.Ordinal, observed)
		}
		after.Total += power
	}
	return nil
}
