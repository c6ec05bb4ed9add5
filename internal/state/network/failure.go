package network

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The size limits of an operation's failure details. They are small, because each entry of the history may have such
// details.
const (
	maxFailedValidators = 32
	maxAwaited          = 256
)

// RecordFailureSubject is called after FailOperation. It records what the failed operation was waiting for, and which
// validators it concerned.
func RecordFailureSubject(n *v1alpha1.ValidatorNetwork, subject fault.Subject) {
	failure := n.Status.LastOperation.Failure
	failure.Awaited = fault.TruncateMiddle(subject.WaitGoal, maxAwaited)
	failure.Validators = subject.Validators[:min(len(subject.Validators), maxFailedValidators)]
}

// FailedBecauseOf reports whether an operation has failed because of a validator. name is the validator's name. If the
// operation has no failure details, its message is searched for displayName, which is the name as messages print it,
// such as "validator alice".
func FailedBecauseOf(op v1alpha1.Operation, name, displayName string) bool {
	if failure := op.Failure; failure != nil {
		return slices.Contains(failure.Validators, name)
	}
	return strings.Contains(" "+strings.ReplaceAll(op.Message, ",", " "), " "+displayName+" ")
}
