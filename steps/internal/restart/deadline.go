package restart

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// jailDeadlineError returns the error for a restarted node that still does not work shortly before its downtime gets a
// validator jailed. The node's downtime can affect:
//   - the validator that runs on the node, if that validator is in the consensus set;
//   - the validators in record.Dependents, whose only connection to the chain goes through the node, if they are
//     missing blocks.
//
// The result is nil if no validator is affected. record is the restart's entry in the ValidatorNetwork's status.
//
// remainingStep describes what the node still has to do, such as "to sync".
func (r *Runner) jailDeadlineError(snapshot *census.Census, validator *census.Validator, record *v1alpha1.Transition, remainingStep string) error {
	affectedDependents := slices.DeleteFunc(slices.Clone(record.Dependents), func(name string) bool {
		o, known := snapshot.NodeStates.Layout.Ordinal(name)
		return !known || snapshot.Get(o) == nil || !snapshot.IsMissingBlocks(snapshot.Get(o).Identity.Address)
	})
	timeoutErr := fault.New(fault.TimedOut, "%s is not signing: waited for it %s", snapshot.DisplayName(validator.Ordinal), remainingStep)
	if len(affectedDependents) > 0 {
		timeoutErr = fault.New(fault.TimedOut, "%s cannot sign: waited for %s %s", fault.JoinNames(affectedDependents), snapshot.DisplayName(validator.Ordinal),
			remainingStep)
	} else if validator.SetEntry == nil {
		return nil
	}
	if validator.Pod == nil || gate.IsStarting(validator.Pod, r.RestartTime()) {
		return jailDeadlineExceededError{timeoutErr}
	}
	return timeoutErr
}
