package fault

import (
	"cmp"
	"slices"
)

// Subject identifies what an error is about, so that a caller can recognize a repetition of the same failure.
// Comparing messages would not work, because they contain durations and block heights.
type Subject struct {
	WaitGoal   string   // what the operation was waiting for when it timed out
	Validators []string // the names of the affected validators
}

// WithSubject adds a subject to an error, which must not be nil.
func WithSubject(err error, subject Subject) error { return &subjectError{err, subject} }

type subjectError struct {
	error
	subject Subject
}

func (e *subjectError) Unwrap() error { return e.error }

// SubjectOf merges the subjects of err and of the errors that it wraps. The result has the outermost WaitGoal, and
// the Validators of all subjects.
func SubjectOf(err error) (merged Subject) {
	if e, ok := err.(*subjectError); ok { //nolint:errorlint // the whole tree is walked
		merged = e.subject
	}
	for _, e := range UnwrapOneLevel(err) {
		inner := SubjectOf(e)
		merged.WaitGoal, merged.Validators = cmp.Or(merged.WaitGoal, inner.WaitGoal), slices.Concat(merged.Validators, inner.Validators)
	}
	merged.Validators = slices.Compact(slices.Sorted(slices.Values(merged.Validators)))
	return merged
}
