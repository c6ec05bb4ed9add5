package drift

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// userActionNeeded returns why a repair cannot continue without a user; empty if it can. A user is needed on a chain
// without staking, to confirm a removal that affects delegators, and to sign a transaction with an offline key.
func (f *finder) userActionNeeded(repair *Repair) remedy.Advice {
	if err := plan.RequireStakingChain(repair.Operation, f.observed, f.desired); err != nil {
		return fault.Message(err)
	}
	changing := plan.LeavingValidators(f.observed, f.desired)
	switch {
	case operation.Get(repair.Operation).ScalesDown() && plan.CheckDelegationsProtected(f.vnet, f.observed, f.desired, false /* confirmed */) != nil:
		return remedy.New("spec.safety.protectDelegations is set: run %s",
			remedy.Scale(repair.DesiredCount).WithParameter(operation.ParamAbandonDelegations, true))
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
