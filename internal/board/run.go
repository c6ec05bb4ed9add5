package board

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// running is the operation at work now, with what it has planned to do.
type running struct {
	*v1alpha1.Operation // nil when there is none
	plan                plan.Plan
}

// currentRun returns the operation at work. Of one whose run is gone the lock tells.
func (f *Facts) currentRun() running {
	op := f.Network.Status.LastOperation
	if op == nil || op.Phase != v1alpha1.OperationRunning || f.Lock != nil && !f.Lock.Busy() {
		return running{}
	}
	p, _ := plan.Recorded(op) // one that can't be read tells nothing
	return running{Operation: op, plan: p}
}

// change is what the operation does to a validator; nil when it doesn't touch it.
func (r running) change(ordinal int) *plan.Change {
	for i := range r.plan.Changes {
		if r.plan.Changes[i].Ordinal == ordinal {
			return &r.plan.Changes[i]
		}
	}
	return nil
}

// takes reports whether the operation is to take a validator out of the set.
func (r running) takes(ordinal int) bool {
	c := r.change(ordinal)
	return c != nil && c.Transaction == "unstake"
}

// restarts reports whether the operation stops and starts a validator that stays, or its signer.
func (r running) restarts(ordinal int) bool {
	return r.Operation != nil && operation.Of(r.Type).Restarts && r.change(ordinal) != nil
}
