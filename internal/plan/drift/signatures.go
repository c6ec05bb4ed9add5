package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// needsUser returns why only a user can continue a repair; empty if nothing is in its way.
func (f *finder) needsUser(r *Repair) string {
	if err := plan.RefuseStakeless(r.Operation, f.c, f.wanted); err != nil {
		return err.Error()
	}
	changing := plan.Leaving(f.c, f.wanted)
	switch {
	case operation.Of(r.Operation).ScalesDown() && plan.ProtectDelegations(f.n, f.c, f.wanted, false) != nil:
		return fmt.Sprintf("spec.safety.protectDelegations is set: run kubectl rollcall scale %d --abandon-delegations", r.Wanted)
	case operation.Of(r.Operation).OnlyStakes() && f.c.Running() < r.Wanted:
		return "" // starting pods needs no signature
	case operation.Of(r.Operation).OnlyStakes():
		changing = plan.Joining(f.c, f.wanted)
	}
	for _, v := range changing {
		if f.n.Spec.Keys.Offline && network.Prepared(f.n, v.Ordinal).Pending() {
			return "a transaction waits for its signature: run kubectl rollcall tx show " + f.order.Name(v.Ordinal)
		}
	}
	return ""
}
