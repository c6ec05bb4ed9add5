package drift

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// removalRefusal returns why only a user may scale down to the given validators; empty if reconcile may.
func (f *finder) removalRefusal(remaining roster.Ordinals) remedy.Advice {
	const isRepair = true
	if err := plan.CheckManualChanges(f.vnet, f.observed, operation.ScaleDown, remaining, isRepair); err != nil {
		return fault.Message(err)
	}
	if err := plan.CheckDelegationsProtected(f.vnet, f.observed, remaining); err != nil {
		return fault.Message(fault.ReplaceAdvice(err, "notify the delegators, then run %s",
			remedy.Scale(len(remaining)).WithParameter(operation.ParamAbandonDelegations, true)))
	}
	return remedy.None
}

// userActionNeeded returns why a repair cannot continue without a user; empty if it can. A user is needed on a chain
// without staking, and to sign a transaction with an offline key.
func (f *finder) userActionNeeded(repair *Repair) remedy.Advice {
	if err := plan.RequireStakingChain(repair.Operation, f.observed, f.desired); err != nil {
		return fault.Message(err)
	}
	changing := plan.LeavingValidators(f.observed, f.desired)
	switch {
	case operation.Get(repair.Operation).OnlyStakes() && f.observed.CurrentValidatorCount() < repair.DesiredCount:
		return remedy.None // starting pods needs no signature
	case operation.Get(repair.Operation).OnlyStakes():
		changing = plan.JoiningValidators(f.observed, f.desired)
	}
	for _, validator := range changing {
		if f.vnet.Spec.Keys.Offline && network.PreparedTxOf(f.vnet, validator.Ordinal).Pending() {
			return remedy.New("a transaction waits for its signature: run %s", remedy.ShowTx(f.layout.Name(validator.Ordinal)))
		}
	}
	return remedy.None
}
