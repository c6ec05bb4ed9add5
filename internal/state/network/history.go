package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// This file has the parts of an operation's record that only report its result.

// AddCandidate is the type of the history's entries for the command add-candidate, which no run performs.
const AddCandidate = "add-candidate"

// maxChanged is the CRD's limit for the changed nodes of an operation.
const maxChanged = 100

// FindOperation returns the newest record of a run's operation, or nil. The run's UID alone is not enough, because one
// run can record two operations: an upgrade at a halt height first records a rolling restart.
func FindOperation(n *v1alpha1.ValidatorNetwork, runUID string, name operation.Name) *v1alpha1.Operation {
	for _, op := range OperationsNewestFirst(n) {
		if op.Run.UID == runUID && name.IsRecordedAs(op.Type) {
			return &op
		}
	}
	return nil
}

// RecordChanged adds nodes to those that the run's operation changes, and reports whether any was new.
func RecordChanged(n *v1alpha1.ValidatorNetwork, runUID string, names []string) (changed bool) {
	op := n.Status.LastOperation
	for _, name := range names {
		if op != nil && op.Run.UID == runUID && len(op.Changed) < maxChanged && !slices.Contains(op.Changed, name) {
			op.Changed, changed = append(op.Changed, name), true
		}
	}
	return changed
}

// RecordOutcome records the chain's state at the end of the run's operation. The roster must have that state.
func RecordOutcome(n *v1alpha1.ValidatorNetwork, runUID string, height int64) {
	if op := n.Status.LastOperation; op != nil && op.Run.UID == runUID {
		recomputeCounters(n)
		op.Height, op.Bonded, op.Signing = height, n.Status.Bonded, n.Status.Signing
	}
}

// AddToHistory records an operation that has ended. It keeps status.lastOperation, which reconcile may have to continue.
func AddToHistory(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation) {
	op.Message, op.Changed = clipMessage(op.Message), op.Changed[:min(len(op.Changed), maxChanged)]
	n.Status.History = truncateHistory(slices.Insert(n.Status.History, 0, op))
}
