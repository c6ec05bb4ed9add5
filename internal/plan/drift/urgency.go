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
// for that.

// isUrgent reports whether postponing a repair could get a validator jailed, or could cause or prolong a halt.
func (f *finder) isUrgent(repair *Repair) bool {
	if !repair.IsResumption {
		return f.observed == nil || operation.Get(repair.Operation).HasCountAsGoal() && len(plan.MissingPods(f.vnet, f.observed.NodeStates, f.desired)) > 0
	}
	if f.preparesUpgrade(repair) {
		return true
	}
	return slices.ContainsFunc(network.NodesInTransition(f.vnet), func(ordinal int) bool {
		pending := network.TransitionOf(f.vnet, ordinal)
		return pending.Stalled == "" && transition.TraitsOf(pending).FinishingOperation == repair.Operation &&
			(f.mayEndHalt(ordinal, pending) || f.risksJail(ordinal, pending))
	})
}

// preparesUpgrade reports whether a repair sets or removes a halt height on a running chain, or starts an upgrade that
// is due. An upgrade does not count if the chain has stopped below its height.
func (f *finder) preparesUpgrade(repair *Repair) bool {
	upgrades := f.options.Upgrades
	if repair.Operation == operation.Roll {
		return f.observed != nil && !f.isHalted() && !plan.PendingHaltHeight(f.vnet, f.observed, f.desired).Empty()
	}
	started := len(f.vnet.Status.Upgrades) > 0 && !f.vnet.Status.Upgrades[0].Applied
	outOfReach := upgrades.NodesBelowHeight || f.isHalted() && f.observed.Height < upgrades.Height
	return repair.Operation == operation.Upgrade &&
		upgrades.IsDue && !started && !outOfReach
}

// mayEndHalt reports whether a halted chain may be waiting for a node's transition to finish.
func (f *finder) mayEndHalt(ordinal int, pending *v1alpha1.Transition) bool {
	if pending.Pause || pending.Kind == v1alpha1.TransitionRecover {
		return true
	}
	states := f.nodeStates()
	rolledBack := states != nil && states.ByOrdinal[ordinal].Pod != nil && states.ByOrdinal[ordinal].PodRevision == pending.ToRevision
	return transition.TraitsOf(pending).IsRollback && !rolledBack
}

// risksJail reports whether a validator may be missing blocks, and so risks being jailed, until a node's transition is
// finished. It considers the node's own validator, and the validators that have no other connection to the chain than
// this node.
func (f *finder) risksJail(ordinal int, pending *v1alpha1.Transition) bool {
	// Suppose that no node responds, and the ValidatorNetwork has a single validator. That only shows that this
	// validator's node is down. Validators that others run may be continuing the chain, so this validator may be
	// missing blocks. A run can still bring its node back.
	if f.observed == nil {
		return len(f.vnet.Status.Roster) <= 1 && !transition.TraitsOf(pending).ChangesKey
	}
	validator := f.observed.Get(ordinal)
	switch {
	case f.isHalted():
		return false
	case validator == nil || validator.Pod == nil:
		return true
	case len(pending.Dependents) > 0:
		return f.observed.Height < pending.JailHeight
	}
	return validator.SetEntry != nil && validator.Divergence == "" && !f.observed.IsAvailable(*validator)
}

// nodeStates returns the state of the pods and workloads; nil if it is unknown.
func (f *finder) nodeStates() *workload.NodeStates {
	if f.observed != nil {
		return f.observed.NodeStates
	}
	return f.options.NodeStates
}
