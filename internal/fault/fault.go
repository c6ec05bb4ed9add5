// Package fault defines errors that carry a process exit code, a cause, and advice on what the user should do next.
// It also formats such errors for a terminal.
//
// Wrapping an error with %w keeps its code, cause and advice. An error without a code counts as Unexpected.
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

// Code is a process exit code. The values must not change, because Argo workflows and the podFailurePolicy rules of
// Jobs depend on them. Two ranges are reserved: Argo's executor uses 64, and signals use 128 and above.
type Code int

// The exit codes of every Rollcall binary.
const (
	OK                Code = 0  // done, or nothing to do
	Unexpected        Code = 1  // a bug or an unclassified error
	Config            Code = 2  // bad configuration or parameter; a retry can't help
	LockBusy          Code = 3  // another run (a Job or Workflow) holds the network's lock
	LockLost          Code = 4  // the lock was lost or taken over while working
	Refused           Code = 5  // refused for the safety of the network
	TimedOut          Code = 6  // a wait reached its timeout
	Chain             Code = 7  // the chain rejected a transaction or a query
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
	for _, entry := range Codes {
		if entry.Code == c {
			return entry.Name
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

// Error returns the message of Err and the advice in one line.
func (e *Error) Error() string {
	if e.Advice.IsEmpty() {
		return e.Err.Error()
	}
	return e.Err.Error() + "; " + e.Advice.String()
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// New returns an Error with the given exit code and message. The format may use %w.
func New(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Err: errorf(format, args...)}
}

// errorf is like fmt.Errorf, but rounds durations, and remembers the arguments that are suggested commands
// (remedy.Command); see formattedError.
func errorf(format string, args ...any) error {
	err := fmt.Errorf(format, roundDurations(args)...)
	if commands := remedy.CommandsInArgs(args); commands != nil {
		return &formattedError{err, commands}
	}
	return err
}

// formattedError is an error whose message quotes suggested commands. It also stores those commands as data, so that
// the user's kubectl flags can be added when the message is printed.
type formattedError struct {
	error
	commands []remedy.Command
}

func (f *formattedError) Unwrap() error { return f.error }

// Because adds the cause of the failure; format may use %w.
func (e *Error) Because(format string, args ...any) *Error {
	e.Err = &causedError{failure: e.Err, cause: errorf(format, args...), separator: roleCauseSeparator}
	return e
}

// Wrap adds err as the cause of the failure. It differs from Because only in how Describe splits the message, and only
// if err has a cause of its own. Suppose that the failure is "upgrade failed", and err is New(code, "pod is not
// ready").Because("no such image"). With Wrap, Report.Summary is "upgrade failed: pod is not ready", and Report.Cause
// is "no such image". With Because, Report.Summary would be only "upgrade failed".
func (e *Error) Wrap(err error) *Error {
	e.Err = Wrap(err, "%w", e.Err)
	return e
}

// Wrap returns an error with the formatted message and err as its cause. Unlike Error.Wrap, it sets no exit code, so
// the result keeps the exit code of err.
func Wrap(err error, format string, args ...any) error {
	if err == nil {
		return errorf(format, args...)
	}
	return &causedError{failure: errorf(format, args...), cause: err, separator: roleWrapSeparator}
}

// causedError stores a failure and its cause separately, so that Describe need not parse the message.
type causedError struct {
	failure, cause error
	separator      segmentRole // records whether Because or Wrap has added the cause
}

func (c *causedError) Error() string {
	if c.cause.Error() == "" {
		return c.failure.Error()
	}
	return c.failure.Error() + ": " + c.cause.Error()
}

func (c *causedError) Unwrap() []error { return []error{c.failure, c.cause} }

// WithAdvice adds the instruction that the user should follow next. Pass each suggested command as an argument of
// type remedy.Command or remedy.Advice, and not as text, so that the user's kubectl flags can be added later.
func (e *Error) WithAdvice(format string, args ...any) *Error {
	e.Advice = remedy.New(format, args...)
	return e
}

var defaultAdvice = remedy.New("fix the cause, then %s", remedy.RunAgainToResume)

// WithDefaultAdvice adds generic advice, for code that has nothing more specific. If a caller later adds its own
// advice, the generic advice is not printed.
func (e *Error) WithDefaultAdvice() *Error {
	e.Advice = defaultAdvice
	return e
}

// CodeOf returns the exit code for err: the code of the outermost Error in its
// tree, TimedOut for an expired deadline, and Unexpected for anything else. A
// joined error has the code of its first part that carries one.
func CodeOf(err error) Code {
	if err == nil {
		return OK
	}
	if faultErr, ok := errors.AsType[*Error](err); ok {
		return faultErr.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return TimedOut
	}
	return Unexpected
}

// HasCode reports whether err is not nil and has the given exit code.
func HasCode(err error, code Code) bool { return err != nil && CodeOf(err) == code }

// JoinByOrdinal joins the errors of several validators, in the order of their ordinals (the map's keys).
func JoinByOrdinal(errByOrdinal map[int]error) error {
	var errs []error
	for _, ordinal := range slices.Sorted(maps.Keys(errByOrdinal)) {
		errs = append(errs, errByOrdinal[ordinal])
	}
	return errors.Join(errs...)
}

// Truncate cuts text from an external source, such as a server's response, to maxBytes bytes of valid UTF-8. It
// appends an ellipsis if it has cut anything.
func Truncate(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "") + "..."
}
