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

// urgent reports whether the deferral of a repair could have a validator jailed, or cause or prolong a halt.
func (f *finder) urgent(r *Repair) bool {
	if !r.Resume {
		return f.c == nil || operation.Of(r.Operation).Scales() && len(plan.MissingPods(f.n, f.c.Units, f.wanted)) > 0
	}
	if f.preparesUpgrade(r) {
		return true
	}
	return slices.ContainsFunc(network.InTransition(f.n), func(o int) bool {
		t := network.Transition(f.n, o)
		return t.Stalled == "" && transition.Of(t).Finisher == r.Operation &&
			(f.mayEndHalt(o, t) || f.nearsJail(o, t))
	})
}

// preparesUpgrade reports whether a repair prepares an upgrade whose height the chain has reached or can reach.
func (f *finder) preparesUpgrade(r *Repair) bool {
	u := f.o.Upgrades
	if r.Operation == operation.Roll {
		return f.c != nil && !f.halted() && !plan.PendingHaltHeight(f.n, f.c, f.wanted).Empty()
	}
	started := len(f.n.Status.Upgrades) > 0 && !f.n.Status.Upgrades[0].Applied
	outOfReach := u.Below || f.halted() && f.c.Height < u.Height
	return r.Operation == operation.Upgrade &&
		u.Due && !started && !outOfReach
}

// mayEndHalt reports whether the chain may be waiting for a node's transition: its unfinished restart, key change
// or data replacement.
func (f *finder) mayEndHalt(ordinal int, t *v1alpha1.Transition) bool {
	if t.Pause || t.Kind == v1alpha1.TransitionRecover {
		return true
	}
	units := f.units()
	returned := units != nil && units.Each[ordinal].Pod != nil && units.Each[ordinal].Revision == t.ToRevision
	return transition.Of(t).Returns && !returned
}

// nearsJail reports whether the validator of a transition, or one that depends on it, may be missing blocks that a
// run could save.
func (f *finder) nearsJail(ordinal int, t *v1alpha1.Transition) bool {
	if f.c == nil { // the chain may continue without a sole validator, whose node a run can still bring back
		return len(f.n.Status.Roster) <= 1 && !transition.Of(t).ChangesKey
	}
	v := f.c.Get(ordinal)
	switch {
	case f.halted():
		return false
	case v == nil || v.Pod == nil:
		return true
	case len(t.Dependents) > 0:
		return f.c.Height < t.JailHeight
	}
	return v.Member != nil && v.Divergence == "" && !plan.Available(f.c, *v)
}

// units returns nil if the workloads are unknown.
func (f *finder) units() *workload.Units {
	if f.c != nil {
		return f.c.Units
	}
	return f.o.Units
}
