package board

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// activeRun is the operation in progress, with its plan.
type activeRun struct {
	*v1alpha1.Operation // nil when there is none
	plan                plan.Plan
}

// currentRun returns the operation in progress. If the process of an operation dies, the ValidatorNetwork's status still lists the
// operation as running. A live operation always holds the network's lock, so currentRun returns no operation if the lock is known to be
// free.
func (f *Facts) currentRun() activeRun {
	op := f.Network.Status.LastOperation
	lockFree := f.Lock != nil && !f.Lock.IsBusy()
	if op == nil || op.Phase != v1alpha1.OperationRunning || lockFree {
		return activeRun{}
	}
	p, _ := plan.FromStatus(op) // an unreadable plan counts as empty
	return activeRun{Operation: op, plan: p}
}

// change returns the planned change of the validator with this index in the network, or nil if the operation does not
// affect that validator.
func (r activeRun) change(ordinal int) *plan.Change {
	for i := range r.plan.Changes {
		if r.plan.Changes[i].Ordinal == ordinal {
			return &r.plan.Changes[i]
		}
	}
	return nil
}

// unstakes reports whether the operation will remove a validator from the active set.
func (r activeRun) unstakes(ordinal int) bool {
	c := r.change(ordinal)
	return c != nil && c.Action == "unstake"
}

// restarts reports whether the operation restarts a validator's node or its remote signer.
func (r activeRun) restarts(ordinal int) bool {
	return r.Operation != nil && operation.Get(r.Type).Restarts && r.change(ordinal) != nil
}
