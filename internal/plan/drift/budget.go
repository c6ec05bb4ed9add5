package drift

import (
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file limits the number of validators that one repair may change.

// exceedsBudget reports whether a repair changes more validators than Options.MaxChanges allows. missingPods are the
// pods that the repair starts for a chain without a quorum.
//
// A missing pod does not count as a change if its validator is in the consensus set: starting it moves no stake, and
// the chain stays halted without it. This exception does not apply if MaxChanges is 0, which allows no change at all.
func (f *finder) exceedsBudget(changes int, missingPods roster.Ordinals) bool {
	for _, ordinal := range missingPods {
		entry := network.RosterEntryOf(f.vnet, ordinal)
		if f.options.MaxChanges > 0 && entry != nil && plan.WasInConsensusSet(*entry) {
			changes--
		}
	}
	return changes > f.options.MaxChanges
}

// podsForQuorum returns the missing pods that a repair starts; nil if the chain continues without them.
func (f *finder) podsForQuorum(repair *Repair) (pods roster.Ordinals) {
	if repair.Operation != operation.ScaleUp || !f.isHalted() && f.keepsQuorum() {
		return nil
	}
	for _, ordinal := range plan.MissingPods(f.vnet, f.observed.NodeStates, f.desired) {
		if f.toAdd[ordinal] {
			pods = append(pods, ordinal)
		}
	}
	return pods
}
