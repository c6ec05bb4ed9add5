package drift

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// needsUser returns why a repair cannot continue without a user; empty if it can.
func (f *finder) needsUser(r *Repair) remedy.Advice {
	if err := plan.RefuseStakeless(r.Operation, f.c, f.wanted); err != nil {
		return fault.Message(err)
	}
	changing := plan.Leaving(f.c, f.wanted)
	switch {
	case operation.Of(r.Operation).ScalesDown() && plan.ProtectDelegations(f.n, f.c, f.wanted, false) != nil:
		return remedy.New("spec.safety.protectDelegations is set: run %s",
			remedy.Scale(r.Wanted).With(operation.ParamAbandonDelegations, true))
	case operation.Of(r.Operation).OnlyStakes() && f.c.Running() < r.Wanted:
		return remedy.None // starting pods needs no signature
	case operation.Of(r.Operation).OnlyStakes():
		changing = plan.Joining(f.c, f.wanted)
	}
	for _, v := range changing {
		if f.n.Spec.Keys.Offline && network.Prepared(f.n, v.Ordinal).Pending() {
			return remedy.New("a transaction waits for its signature: run %s", remedy.ShowTx(f.order.Name(v.Ordinal)))
		}
	}
	return remedy.None
}
