package fault

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file splits the message of an error chain into segments: statements, separators before a cause, and advice.
// The segments let the package print the failure, its cause and the advice on separate lines.

// segmentRole is the purpose of a segment in an error message.
type role int

const (
	statement     role = iota // text that describes the failure
	beforeCause               // the ": " that Error.Because inserts before a cause
	beforeWrapped             // the ": " that Wrap inserts before a cause
	hint                      // text from Error.WithAdvice
	defaultHint               // text from Error.WithDefaultAdvice
)

// segment is a part of an error message: a statement, a separator before a cause, or advice for the user.
type piece struct {
	role role
	text remedy.Advice
}

func (s piece) isHint() bool { return s.role == hint || s.role == defaultHint }

// segmentsOf splits an error's message into segments by walking the errors that it wraps.
func piecesOf(err error) []piece {
	switch e := err.(type) { //nolint:errorlint // the whole tree is walked
	case *Error:
		return e.pieces()
	case *causedError:
		if e.cause.Error() == "" {
			return piecesOf(e.what)
		}
		return slices.Concat(piecesOf(e.what), []piece{{e.separator, remedy.Text(": ")}}, piecesOf(e.cause))
	case *revisedError:
		return slices.Clone(e.pieces)
	case interface{ Commands() []remedy.Command }:
		return splitForeign(err, e.Commands())
	case *formattedError:
		return splitForeign(e.error, e.commands)
	}
	return splitForeign(err, nil)
}

func (e *Error) pieces() []piece {
	switch all := piecesOf(e.Err); {
	case e.Advice.Empty():
		return all
	case e.Advice == resumeHint:
		return append(all, piece{defaultHint, e.Advice})
	default:
		return append(all, piece{hint, e.Advice})
	}
}

// splitExternalError splits an error that another package, such as fmt, has created. Such an error exposes only its
// formatted message and the errors that it wraps, so the function searches the message for the text of each wrapped
// error.
func splitForeign(err error, commands []remedy.Command) (all []piece) {
	remainingText, innerErrs := err.Error(), wrapped(err)
	for _, innerErr := range innerErrs {
		before, after, found := strings.Cut(remainingText, innerErr.Error())
		if !found {
			continue
		}
		all = append(all, piece{statement, remedy.Attach(before, commands)})
		remainingText = after
		for _, part := range piecesOf(innerErr) {
			if len(innerErrs) > 1 && !part.isHint() { // with several wrapped errors, no single error is the cause
				part.role = statement
			}
			all = append(all, part)
		}
	}
	return append(all, piece{statement, remedy.Attach(remainingText, commands)})
}

// unwrapOneLevel returns the errors that err wraps directly.
func wrapped(err error) []error {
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

func join(parts []piece) remedy.Advice {
	var all []remedy.Advice
	for _, p := range parts {
		if p.isHint() {
			all = append(all, remedy.Text("; "))
		}
		all = append(all, p.text)
	}
	return remedy.Join("", all...)
}

// withoutRedundantAdvice drops advice that later advice makes unnecessary: exact duplicates, and the generic default
// advice.
func withoutRedundant(parts []piece) (kept []piece) {
	for i, current := range parts {
		supersedesCurrent := func(later piece) bool {
			return later.isHint() && (current.role == defaultHint || later.text == current.text)
		}
		if !current.isHint() || !slices.ContainsFunc(parts[i+1:], supersedesCurrent) {
			kept = append(kept, current)
		}
	}
	return kept
}
