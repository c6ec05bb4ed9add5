package network

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The limits of a failure record, which each entry of the history may have.
const (
	maxFailedValidators = 32
	maxAwaited          = 256
)

// Classify is called after Fail. It records what the failed operation was waiting for, and for which
// validators.
func Classify(n *v1alpha1.ValidatorNetwork, s fault.Subject) {
	f := n.Status.LastOperation.Failure
	f.Awaited, f.Validators = fault.Shorten(s.Awaited, maxAwaited), s.Validators[:min(len(s.Validators), maxFailedValidators)]
}

// failureOf returns an operation's failure details. It returns nil if an older CRD has pruned them, or if an
// older release has left the details of an earlier operation in place.
func failureOf(op v1alpha1.Operation) *v1alpha1.Failure {
	if op.Failure == nil || op.Failure.Token != op.Token {
		return nil
	}
	return op.Failure
}

// FailedFor reports whether an operation has failed because of a validator. Without failure details, it
// searches the operation's message for title, the validator's name as messages print it.
func FailedFor(op v1alpha1.Operation, name, title string) bool {
	if f := failureOf(op); f != nil {
		return slices.Contains(f.Validators, name)
	}
	return strings.Contains(" "+strings.ReplaceAll(op.Message, ",", " "), " "+title+" ")
}
