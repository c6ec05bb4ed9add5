package step

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// PollResult is the result of one call of a Poll function. A "wait" is a call of Session.Wait, which repeats the poll
// until the result ends it. The zero value continues the wait.
//
// A poll also returns an error, for a request that has failed. A wait retries such an error if its code is
// fault.Transient or fault.TimedOut. To end the wait with an error that has one of those codes, a poll must put the
// error in the field Failure.
type PollResult struct {
	Done bool
	// WaitingFor is what is still missing, for the progress log.
	WaitingFor string
	// Obstacle is a problem that might be temporary, so the wait continues. If the time runs out, the wait returns it
	// instead of a timeout.
	Obstacle error
	// Failure ends the wait immediately. The wait returns this error regardless of its code.
	Failure error
	// MadeProgress restarts the wait's timeout, until the wait has lasted for maxExtendedWait. It takes effect even if
	// the poll also returns an error.
	MadeProgress bool
}

// WithProgress returns a copy of the result, with MadeProgress set if advanced is true.
func (r PollResult) WithProgress(advanced bool) PollResult {
	r.MadeProgress = r.MadeProgress || advanced
	return r
}

// Poll checks once whether a wait is over.
type Poll func(context.Context) (PollResult, error)

// Done ends a wait successfully.
func Done() PollResult { return PollResult{Done: true} }

// DoneIf ends a wait if a condition holds, and otherwise reports what is missing.
func DoneIf(condition bool, missing string) PollResult {
	return PollResult{Done: condition, WaitingFor: missing}
}

// DoneIfNil ends a wait if obstacle is nil. Otherwise the wait continues, and returns obstacle if its time runs out.
func DoneIfNil(obstacle error) PollResult {
	return PollResult{Done: obstacle == nil, Obstacle: obstacle}
}

// Waiting continues a wait, and reports what is missing.
func Waiting(missing string) PollResult { return PollResult{WaitingFor: missing} }

// Waitingf is Waiting with a format.
func Waitingf(format string, args ...any) PollResult { return Waiting(fmt.Sprintf(format, args...)) }

// Failed ends a wait with a failure. With nil, the wait continues.
func Failed(failure error) PollResult { return PollResult{Failure: failure} }

// EndsWait reports whether the wait is over.
func (r PollResult) EndsWait() bool { return r.Done || r.Failure != nil }

// IsWaitTimeout reports whether err is the timeout of the wait with the given description, as opposed to a failure that
// a poll has found.
func IsWaitTimeout(err error, description string) bool {
	return fault.HasCode(err, fault.TimedOut) && fault.SubjectOf(err).WaitGoal == description
}
