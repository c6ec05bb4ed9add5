package fault

import (
	"cmp"
	"slices"
)

// Subject identifies what an error is about. Unlike the message, it contains no durations or heights, so it is
// equal for repetitions of the same failure.
type Subject struct {
	Awaited    string   // the goal of the wait that has timed out
	Validators []string // by name
}

// About adds a subject to an error, which must not be nil.
func About(err error, s Subject) error { return &subjectError{err, s} }

type subjectError struct {
	error
	subject Subject
}

func (e *subjectError) Unwrap() error { return e.error }

// SubjectOf merges the subjects of err and the errors that it wraps: the outermost Awaited, and all
// Validators.
func SubjectOf(err error) (s Subject) {
	if e, ok := err.(*subjectError); ok { //nolint:errorlint // the whole tree is walked
		s = e.subject
	}
	for _, e := range wrapped(err) {
		inner := SubjectOf(e)
		s.Awaited, s.Validators = cmp.Or(s.Awaited, inner.Awaited), slices.Concat(s.Validators, inner.Validators)
	}
	s.Validators = slices.Compact(slices.Sorted(slices.Values(s.Validators)))
	return s
}
