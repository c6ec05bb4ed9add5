package plan

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// HaveThirdOfPower reports whether the nodes in subset have at least a third of the voting power of the nodes in all.
// It uses the powers that are recorded in status.roster, so it works when the chain cannot be queried. If no power is
// recorded, the nodes count equally.
func HaveThirdOfPower(vnet *v1alpha1.ValidatorNetwork, subset, all roster.Ordinals) bool {
	layout := roster.LayoutOf(vnet)
	powerOf := func(nodes roster.Ordinals) (power int64) {
		for _, ordinal := range layout.ValidatorsOf(nodes) {
			if entry := network.RosterEntryOf(vnet, ordinal); entry != nil && WasInConsensusSet(*entry) {
				power += entry.Power
			}
		}
		return power
	}
	withoutSubset := quorum.Power{Total: powerOf(all), Live: powerOf(all.Without(subset))}
	if withoutSubset.Total == 0 {
		withoutSubset = quorum.Power{Total: int64(len(all)), Live: int64(len(all.Without(subset)))}
	}
	return len(subset) > 0 && !withoutSubset.HasQuorum()
}
