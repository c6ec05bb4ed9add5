package step

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// PollResult is what one poll of a wait has found. The zero value continues the wait.
//
// A poll also returns an error, for a request that has failed. A wait retries such an error if its code is
// fault.Transient or fault.TimedOut, so a finding that must end the wait belongs in Failure.
type PollResult struct {
	Done bool
	// WaitingFor is what is still missing, for the progress log.
	WaitingFor string
	// Obstacle is an obstacle that may be temporary. If the time runs out, the wait returns it instead of a timeout.
	Obstacle error
	// Failure ends the wait, which returns it whatever its code.
	Failure error
	// MadeProgress restarts the wait's timeout, for at most maxExtendedWait in total. It also counts if the poll
	// returns an error.
	MadeProgress bool
}

// WithProgress returns the result with MadeProgress set, if what the wait is for has advanced.
func (o PollResult) WithProgress(advanced bool) PollResult {
	o.MadeProgress = o.MadeProgress || advanced
	return o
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
func (o PollResult) EndsWait() bool { return o.Done || o.Failure != nil }

// IsWaitTimeout reports whether err is the timeout of the wait with the given description, as opposed to a failure that
// a poll has found.
func IsWaitTimeout(err error, description string) bool {
	return fault.HasCode(err, fault.TimedOut) && fault.SubjectOf(err).WaitGoal == description
}
