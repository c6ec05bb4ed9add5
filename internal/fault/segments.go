package fault

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file splits the message of an error, including the errors that it wraps, into segments: statements, separators
// before a cause, and advice. The segments let the package print the failure, its cause and the advice on separate
// lines.

// segmentRole is the purpose of a segment in an error message.
type segmentRole int

const (
	roleStatement      segmentRole = iota // text that describes the failure
	roleCauseSeparator                    // the ": " that Error.Because inserts before a cause
	roleWrapSeparator                     // the ": " that Wrap inserts before a cause
	roleAdvice                            // text from Error.WithAdvice
	roleDefaultAdvice                     // text from Error.WithDefaultAdvice
)

// segment is a part of an error message: a statement, a separator before a cause, or advice for the user.
type segment struct {
	role segmentRole
	text remedy.Advice // used for every role, because this type keeps the suggested commands in a text as data
}

func (s segment) isAdvice() bool { return s.role == roleAdvice || s.role == roleDefaultAdvice }

// segmentsOf splits an error's message into segments by walking the errors that it wraps.
func segmentsOf(err error) []segment {
	switch e := err.(type) { //nolint:errorlint // the whole tree is walked
	case *Error:
		return e.segments()
	case *causedError:
		if e.cause.Error() == "" {
			return segmentsOf(e.failure)
		}
		return slices.Concat(segmentsOf(e.failure), []segment{{e.separator, remedy.Text(": ")}}, segmentsOf(e.cause))
	case *replacedAdviceError:
		return slices.Clone(e.segments)
	case interface{ Commands() []remedy.Command }:
		return splitExternalError(err, e.Commands())
	case *formattedError:
		return splitExternalError(e.error, e.commands)
	}
	return splitExternalError(err, nil)
}

func (e *Error) segments() []segment {
	switch all := segmentsOf(e.Err); {
	case e.Advice.IsEmpty():
		return all
	case e.Advice == defaultAdvice:
		return append(all, segment{roleDefaultAdvice, e.Advice})
	default:
		return append(all, segment{roleAdvice, e.Advice})
	}
}

// splitExternalError splits an error that another package, such as fmt, has created. Such an error exposes only its
// formatted message and the errors that it wraps, so the function searches the message for the text of each wrapped
// error.
func splitExternalError(err error, commands []remedy.Command) (all []segment) {
	remainingText, innerErrs := err.Error(), UnwrapOneLevel(err)
	for _, innerErr := range innerErrs {
		before, after, found := strings.Cut(remainingText, innerErr.Error())
		if !found {
			continue
		}
		all = append(all, segment{roleStatement, remedy.RestoreAdvice(before, commands)})
		remainingText = after
		for _, part := range segmentsOf(innerErr) {
			if len(innerErrs) > 1 && !part.isAdvice() { // with several wrapped errors, no single error is the cause
				part.role = roleStatement
			}
			all = append(all, part)
		}
	}
	return append(all, segment{roleStatement, remedy.RestoreAdvice(remainingText, commands)})
}

// UnwrapOneLevel returns the errors that err wraps directly.
func UnwrapOneLevel(err error) []error {
	switch e := err.(type) { //nolint:errorlint // one level only
	case interface{ Unwrap() []error }:
		return e.Unwrap()
	case interface{ Unwrap() error }:
		if inner := e.Unwrap(); inner != nil {
			return []error{inner}
		}
	}
	return nil
}

func joinSegments(parts []segment) remedy.Advice {
	var all []remedy.Advice
	for _, p := range parts {
		if p.isAdvice() {
			all = append(all, remedy.Text("; "))
		}
		all = append(all, p.text)
	}
	return remedy.Join("", all...)
}

// withoutRedundantAdvice drops advice that later advice makes unnecessary: exact duplicates, and the generic default
// advice.
func withoutRedundantAdvice(parts []segment) (kept []segment) {
	for i, current := range parts {
		supersedesCurrent := func(later segment) bool {
			return later.isAdvice() && (current.role == roleDefaultAdvice || later.text == current.text)
		}
		if !current.isAdvice() || !slices.ContainsFunc(parts[i+1:], supersedesCurrent) {
			kept = append(kept, current)
		}
	}
	return kept
}
