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
func (f *finder) needsUser(repair *Repair) remedy.Advice {
	if err := plan.RefuseStakeless(repair.Operation, f.c, f.wanted); err != nil {
		return fault.Message(err)
	}
	changing := plan.Leaving(f.c, f.wanted)
	switch {
	case operation.Of(repair.Operation).ScalesDown() && plan.ProtectDelegations(f.n, f.c, f.wanted, false /* confirmed */) != nil:
		return remedy.New("spec.safety.protectDelegations is set: run %s",
			remedy.Scale(repair.Wanted).With(operation.ParamAbandonDelegations, true))
	case operation.Of(repair.Operation).OnlyStakes() && f.c.Running() < repair.Wanted:
		return remedy.None // starting pods needs no signature
	case operation.Of(repair.Operation).OnlyStakes():
		changing = plan.Joining(f.c, f.wanted)
	}
	for _, validator := range changing {
		if f.n.Spec.Keys.Offline && network.Prepared(f.n, validator.Ordinal).Pending() {
			return remedy.New("a transaction waits for its signature: run %s", remedy.ShowTx(f.order.Name(validator.Ordinal)))
		}
	}
	return remedy.None
}
