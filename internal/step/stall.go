package step

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A transition is stalled if it cannot continue without a user. An operation reports a stall by returning the error
// that NeedsUser creates. When the step returns that error, this package writes the stall to the ValidatorNetwork's
// status.

// stallError is the failure of transitions that need a user.
type stallError struct {
	error
	nodes    roster.Ordinals
	isStored bool
}

func (e *stallError) Unwrap() error { return e.error }

// NeedsUser returns an error which reports that the transitions of nodes cannot continue without a user. The message
// and advice of cause become the reason of the stall. Without nodes, the result is cause itself.
//
// A caller may wrap or join the error. A caller that drops the error, or continues to work, must call StoreStalls.
func NeedsUser(nodes roster.Ordinals, cause error) error {
	if len(nodes) == 0 {
		return cause
	}
	return &stallError{error: cause, nodes: nodes}
}

// IsStall reports whether err contains an error of NeedsUser.
func IsStall(err error) bool { return len(stallsIn(err)) > 0 }

// stallsIn returns the stalls in the tree of err. If one stall wraps another, the outer stall comes later in the
// result. StoreStalls writes them in that order, so the outer stall's advice overwrites the inner stall's.
func stallsIn(err error) (stalls []*stallError) {
	for _, inner := range fault.UnwrapOneLevel(err) {
		stalls = append(stalls, stallsIn(inner)...)
	}
	if stall, ok := err.(*stallError); ok { //nolint:errorlint // the whole tree is walked
		stalls = append(stalls, stall)
	}
	return stalls
}

// StoreStalls writes the stalls that err reports to the status, in one update. It returns err, annotated with the names
// of the stalled nodes, or the error of the update.
//
// Each stall is written only once. Suppose that a caller stores a stall, gets the transition going again, and later
// returns the same error. A second write would mark the transition as stalled although it no longer is.
func (s *Session) StoreStalls(ctx context.Context, err error) error {
	stalls := slices.DeleteFunc(stallsIn(err), func(stall *stallError) bool { return stall.isStored })
	if len(stalls) == 0 {
		return err
	}
	adviceOf := func(stall error) remedy.Advice { return ErrorAdvice(s.CompleteAdvice(stall)) }
	if guardswitch.DisabledByTest("stalled-advice") {
		err = fault.New(fault.CodeOf(err), "the transition has stalled")
		adviceOf = func(error) remedy.Advice { return ErrorAdvice(err) }
	}
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	updated, updateErr := s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		for _, stall := range stalls {
			network.MarkTransitionsStalled(n, stall.nodes, adviceOf(stall.error))
		}
		return true
	})
	if updateErr != nil {
		return updateErr
	}
	s.Network = updated
	var subject fault.Subject
	for _, stall := range stalls {
		stall.isStored = true
		subject.Validators = append(subject.Validators, s.Layout.Names(stall.nodes)...)
	}
	return fault.WithSubject(err, subject)
}
