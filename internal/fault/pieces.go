package fault

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// role is the function of a piece in an error message.
type role int

const (
	statement     role = iota
	beforeCause        // the separator that Because adds
	beforeWrapped      // the separator that Wrap adds
	hint
	defaultHint
)

// piece is a segment of an error message: a statement, a separator before a cause, or a hint for the user.
type piece struct {
	role role
	text remedy.Advice
}

func (p piece) isHint() bool { return p.role == hint || p.role == defaultHint }

// piecesOf splits an error's message into pieces by walking the errors that it wraps.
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

// splitForeign splits an error of another package, such as fmt. Such an error has only its formatted message
// and the errors that it wraps, so splitForeign searches the message for the text of each wrapped error.
func splitForeign(err error, commands []remedy.Command) (all []piece) {
	rest, inner := err.Error(), wrapped(err)
	for _, e := range inner {
		before, after, shown := strings.Cut(rest, e.Error())
		if !shown {
			continue
		}
		all = append(all, piece{statement, remedy.Attach(before, commands)})
		rest = after
		for _, p := range piecesOf(e) {
			if len(inner) > 1 && !p.isHint() { // several errors have no common cause
				p.role = statement
			}
			all = append(all, p)
		}
	}
	return append(all, piece{statement, remedy.Attach(rest, commands)})
}

// wrapped returns the errors that err wraps directly.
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

func join(pieces []piece) remedy.Advice {
	var all []remedy.Advice
	for _, p := range pieces {
		if p.isHint() {
			all = append(all, remedy.Text("; "))
		}
		all = append(all, p.text)
	}
	return remedy.Join("", all...)
}

// withoutRedundant drops the hints that add nothing to a later hint.
func withoutRedundant(pieces []piece) (kept []piece) {
	for i, p := range pieces {
		replaces := func(later piece) bool { return later.isHint() && (p.role == defaultHint || later.text == p.text) }
		if !p.isHint() || !slices.ContainsFunc(pieces[i+1:], replaces) {
			kept = append(kept, p)
		}
	}
	return kept
}
