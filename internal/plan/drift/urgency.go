package drift

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// A repair that keeps failing is normally postponed for some minutes. This file decides which repairs are too urgent
// for that. A transition is a node's unfinished restart, key change or data replacement.

// isUrgent reports whether postponing a repair could get a validator jailed, or could cause or prolong a halt.
func (f *finder) urgent(repair *Repair) bool {
	if !repair.Resume {
		return f.c == nil || operation.Of(repair.Operation).Scales() && len(plan.MissingPods(f.n, f.c.Units, f.wanted)) > 0
	}
	if f.preparesUpgrade(repair) {
		return true
	}
	return slices.ContainsFunc(network.InTransition(f.n), func(ordinal int) bool {
		pending := network.Transition(f.n, ordinal)
		return pending.Stalled == "" && transition.Of(pending).Finisher == repair.Operation &&
			(f.mayEndHalt(ordinal, pending) || f.nearsJail(ordinal, pending))
	})
}

// preparesUpgrade reports whether a repair prepares an upgrade whose height the chain has reached or can reach.
func (f *finder) preparesUpgrade(repair *Repair) bool {
	upgrades := f.o.Upgrades
	if repair.Operation == operation.Roll {
		return f.c != nil && !f.halted() && !plan.PendingHaltHeight(f.n, f.c, f.wanted).Empty()
	}
	started := len(f.n.Status.Upgrades) > 0 && !f.n.Status.Upgrades[0].Applied
	outOfReach := upgrades.Below || f.halted() && f.c.Height < upgrades.Height
	return repair.Operation == operation.Upgrade &&
		upgrades.Due && !started && !outOfReach
}

// mayEndHalt reports whether a halted chain may be waiting for a node's transition to finish.
func (f *finder) mayEndHalt(ordinal int, pending *v1alpha1.Transition) bool {
	if pending.Pause || pending.Kind == v1alpha1.TransitionRecover {
		return true
	}
	states := f.units()
	rolledBack := states != nil && states.Each[ordinal].Pod != nil && states.Each[ordinal].Revision == pending.ToRevision
	return transition.Of(pending).Returns && !rolledBack
}

// nearsJail reports whether a validator may be missing blocks that finishing the transition would save. That is the
// transition's own validator, or a validator that is connected only through its node.
func (f *finder) nearsJail(ordinal int, pending *v1alpha1.Transition) bool {
	// The chain cannot be queried. If this is the network's only validator, the chain may be continuing without it, and
	// a run can still bring its node back.
	if f.c == nil {
		return len(f.n.Status.Roster) <= 1 && !transition.Of(pending).ChangesKey
	}
	validator := f.c.Get(ordinal)
	switch {
	case f.halted():
		return false
	case validator == nil || validator.Pod == nil:
		return true
	case len(pending.Dependents) > 0:
		return f.c.Height < pending.JailHeight
	}
	return validator.Member != nil && validator.Divergence == "" && !plan.Available(f.c, *validator)
}

// nodeStates returns the state of the pods and workloads; nil if it is unknown.
func (f *finder) units() *workload.Units {
	if f.c != nil {
		return f.c.Units
	}
	return f.o.Units
}
