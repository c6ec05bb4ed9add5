// Package fault gives an error its exit code, its cause and the user's next step, and formats
// these for a terminal.
//
// Wrapping with %w keeps all three. An error without a code counts as Unexpected.
package fault

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Code is a process exit code. The values are part of Rollcall's interface:
// workflows and podFailurePolicy rules are written against them. 64 belongs to
// Argo's executor, and everything from 128 up to signals.
type Code int

// The exit codes of every Rollcall binary.
const (
	OK                Code = 0  // done, or nothing to do
	Unexpected        Code = 1  // a bug or an unclassified error
	Config            Code = 2  // bad configuration or parameter; a retry can't help
	LockBusy          Code = 3  // another run holds the lock
	LockLost          Code = 4  // the lock was lost or taken over while working
	Refused           Code = 5  // refused for the safety of the network
	TimedOut          Code = 6  // a bounded wait ended
	Chain             Code = 7  // the chain refused
	SignatureRequired Code = 8  // a transaction waits for an offline signature
	Transient         Code = 75 // an external service failed temporarily
)

// Codes lists every code with its meaning, in the order documentation shows it.
var Codes = []struct {
	Code    Code
	Name    string
	Meaning string
}{
	{OK, "OK", "succeeded, or nothing to do"},
	{Unexpected, "Unexpected", "unexpected error; see the log"},
	{Config, "BadConfiguration", "invalid configuration or parameter; correct it first"},
	{LockBusy, "LockBusy", "another run holds the lock; nothing was changed"},
	{LockLost, "LockLost", "the lock was lost or taken over; this run stopped"},
	{Refused, "Refused", "refused for the safety of the network; earlier changes stay"},
	{TimedOut, "TimedOut", "a wait timed out; run again to resume"},
	{Chain, "ChainRefused", "the chain rejected a transaction or a query"},
	{SignatureRequired, "SignatureRequired", "a transaction is prepared; sign it offline, and submit it"},
	{Transient, "Transient", "an external service failed temporarily; run again"},
}

// String returns the code's name, as used in event and condition reasons.
func (c Code) String() string {
	for _, e := range Codes {
		if e.Code == c {
			return e.Name
		}
	}
	return fmt.Sprintf("Code%d", int(c))
}

// Error is an error with an exit code and, where it helps, advice.
type Error struct {
	Code   Code
	Err    error
	Advice remedy.Advice // the user's next step, as a sentence or a command; may be empty
}

// Error returns the cause and the advice in one line.
func (e *Error) Error() string {
	if e.Advice.Empty() {
		return e.Err.Error()
	}
	return e.Err.Error() + "; " + e.Advice.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// New makes an Error; format may use %w.
func New(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Err: errorf(format, args...)}
}

func errorf(format string, args ...any) error {
	err := fmt.Errorf(format, roundDurations(args)...)
	if commands := remedy.Among(args); commands != nil {
		return &formattedError{err, commands}
	}
	return err
}

// formattedError keeps the commands that its text contains.
type formattedError struct {
	error
	commands []remedy.Command
}

func (f *formattedError) Unwrap() error { return f.error }

// Because adds the cause of the failure; format may use %w.
func (e *Error) Because(format string, args ...any) *Error {
	e.Err = &causedError{what: e.Err, cause: errorf(format, args...), separator: beforeCause}
	return e
}

// Wrap adds an error as the cause. If that error has a cause from Because, a report shows that cause instead.
func (e *Error) Wrap(err error) *Error {
	e.Err = Wrap(err, "%w", e.Err)
	return e
}

// Wrap is Error.Wrap for a failure that keeps the code of its cause.
func Wrap(err error, format string, args ...any) error {
	if err == nil {
		return errorf(format, args...)
	}
	return &causedError{what: errorf(format, args...), cause: err, separator: beforeWrapped}
}

// causedError stores a failure and its cause separately, so that Describe need not parse the message.
type causedError struct {
	what, cause error
	separator   role
}

func (c *causedError) Error() string {
	if c.cause.Error() == "" {
		return c.what.Error()
	}
	return c.what.Error() + ": " + c.cause.Error()
}

func (c *causedError) Unwrap() []error { return []error{c.what, c.cause} }

// Hint adds the user's next step: an instruction, with each command as an argument of type
// remedy.Command or remedy.Advice.
func (e *Error) Hint(format string, args ...any) *Error {
	e.Advice = remedy.New(format, args...)
	return e
}

var resumeHint = remedy.New("fix the cause, then %s", remedy.Resume)

// DefaultHint adds a generic next step, for code that has no specific advice. A hint that a caller adds
// replaces it.
func (e *Error) DefaultHint() *Error {
	e.Advice = resumeHint
	return e
}

// CodeOf returns the exit code for err: the code of the outermost Error in its
// tree, TimedOut for an expired deadline, and Unexpected for anything else. A
// joined error has the code of its first part that carries one.
func CodeOf(err error) Code {
	if err == nil {
		return OK
	}
	var f *Error
	if errors.As(err, &f) {
		return f.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return TimedOut
	}
	return Unexpected
}

// Is reports whether err carries code c.
func Is(err error, c Code) bool { return err != nil && CodeOf(err) == c }

// ByOrdinal joins the errors of several validators, in the order of their ordinals (the map's keys).
func ByOrdinal(failed map[int]error) error {
	var all []error
	for _, o := range slices.Sorted(maps.Keys(failed)) {
		all = append(all, failed[o])
	}
	return errors.Join(all...)
}

// Clip truncates external text, such as a server's response, to n bytes of valid UTF-8 plus an ellipsis.
func Clip(s string, n int) string {
	s = strings.ToValidUTF8(s, "?")
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "") + "..."
}
