package plan

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// HoldAThird reports whether the nodes in some have at least a third of the voting power of the nodes in all. It
// uses status.roster, so it works when the chain cannot be queried. If no power is recorded, the nodes count
// equally.
func HoldAThird(n *v1alpha1.ValidatorNetwork, some, all roster.Ordinals) bool {
	order := roster.OrderOf(n)
	sum := func(nodes roster.Ordinals) (power int64) {
		for _, o := range order.ValidatorsOf(nodes) {
			if e := network.Entry(n, o); e != nil && InSet(*e) {
				power += e.Power
			}
		}
		return power
	}
	rest := quorum.Power{Total: sum(all), Live: sum(all.Without(some))}
	if rest.Total == 0 {
		rest = quorum.Power{Total: int64(len(all)), Live: int64(len(all.Without(some)))}
	}
	return len(some) > 0 && !rest.OK()
}
