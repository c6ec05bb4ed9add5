package step

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// progressLogInterval is how often a wait repeats an unchanged state in the log.
const progressLogInterval = 10 * time.Second

// denialGrace is how long a wait tolerates 401 and 403 for a request that has succeeded before.
// An API server that is starting answers requests before it has loaded the RBAC rules.
const denialGrace = time.Minute

// progressCeiling is the time after which progress no longer extends a wait. It is not a number of blocks, because a
// paused chain has none, and it leaves time for a rollback before the deadline of a run, which is one day.
const progressCeiling = 20 * time.Hour

// errWaiting makes the retry loop poll again.
var errWaiting = errors.New("not yet")

// Wait polls at an interval until the outcome ends the wait, for at most limit, and logs each change of what is
// missing. It retries transient errors and the timeouts of single requests, and for a minute also the denial of an
// API request that has succeeded before. Any other error ends the wait.
func (s *Session) Wait(ctx context.Context, what string, limit, every time.Duration, poll Poll) error {
	return s.WaitOn(ctx, nil, what, limit, every, poll)
}

// WaitOn is Wait that also polls after each event of changes, such as Workloads.Changes. The context of changes
// ends with the wait.
func (s *Session) WaitOn(
	ctx context.Context, changes func(context.Context) <-chan struct{}, what string, limit, every time.Duration, poll Poll,
) error {
	var changed <-chan struct{}
	if changes != nil {
		watching, stop := context.WithCancel(ctx)
		defer stop()
		changed = changes(watching)
	}
	return s.wait(ctx, wait{what, Limit{Floor: limit}, every, changed, nil}, poll)
}

// WaitBlocks is Wait for a condition that depends on new blocks. It polls after each block, and also at the interval
// every. On a slow chain, that interval is extended.
func (s *Session) WaitBlocks(
	ctx context.Context, what string, limit Limit, every time.Duration, poll func(context.Context, *Pulse) (Outcome, error),
) error {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	p := s.Pulse(watching)
	return s.wait(ctx, wait{what, limit, every, p.newBlock, p}, func(ctx context.Context) (Outcome, error) { return poll(ctx, p) })
}

// wait has the parameters of one wait.
type wait struct {
	what    string
	limit   Limit
	every   time.Duration
	changed <-chan struct{}
	pulse   *Pulse // nil when the limit has no blocks
}

// pause is the time until the next poll, if nothing changes.
func (w wait) pause(waited time.Duration) time.Duration {
	every := w.every
	if w.pulse != nil {
		every = max(every, w.pulse.Interval()/20)
	}
	every, _ = retry.WithJitterPercent(10, retry.NewConstant(max(every, 1))).Next()
	if left := w.limit.Floor - waited; left > 0 {
		return min(every, left)
	}
	return every
}

// over reports whether the time is up. idle is the time since the last progress.
func (w wait) over(waited, idle time.Duration) bool {
	if waited < progressCeiling {
		waited = min(waited, idle)
	}
	return w.limit.Over(waited, w.pulse)
}

// waitState is what the polls of a wait have found.
type waitState struct {
	outcome  Outcome   // of the last poll whose requests succeeded
	err      error     // of the last poll
	deniedAt time.Time // the start of the current series of tolerated denials, or zero
	missing  string    // what the last poll was still waiting for
	commands []remedy.Command
	advanced time.Time // when a poll last reported progress
}

// update polls once. It returns errWaiting if the wait continues, and otherwise the result of the wait.
func (w *waitState) update(ctx context.Context, poll Poll, now func() time.Time) error {
	var q quoted
	polling, wasAllowed := kube.TraceDenials(context.WithValue(ctx, quotedKey{}, &q))
	outcome, err := poll(polling)
	if outcome.Progress {
		w.advanced = time.Now()
	}
	deniedAt := cmp.Or(w.deniedAt, now())
	w.err, w.deniedAt = err, time.Time{}
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case outcome.Failure != nil, err == nil && outcome.Done:
		return outcome.Failure
	case err == nil:
		w.outcome = outcome
	case wasAllowed(err) && now().Sub(deniedAt) < denialGrace:
		w.deniedAt = deniedAt
	case !fault.Is(err, fault.Transient) && !fault.Is(err, fault.TimedOut):
		return err
	}
	w.missing = outcome.Waiting
	if obstacle := cmp.Or(err, outcome.Refusal); obstacle != nil {
		w.missing = Quote(polling, obstacle)
	}
	w.commands = q.commands
	return errWaiting
}

func (s *Session) wait(ctx context.Context, w wait, poll Poll) error {
	start, first := s.Now(), true
	var state waitState
	var logged string
	var loggedAt time.Time
	waited := func() time.Duration { return s.Now().Sub(start) }
	// The pause precedes a poll, because an event cannot shorten the pause of a backoff.
	untilLimit := retry.BackoffFunc(func() (time.Duration, bool) {
		return 1, w.over(waited(), time.Since(state.advanced))
	})
	err := retry.Do(ctx, untilLimit, func(ctx context.Context) error {
		if !first {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-w.changed:
			case <-time.After(w.pause(waited())):
			}
		}
		first = false
		if err := state.update(ctx, poll, s.Now); !errors.Is(err, errWaiting) {
			return err
		}
		if state.missing != logged || time.Since(loggedAt) > progressLogInterval {
			logged, loggedAt = state.missing, time.Now()
			s.Log.Info("waiting: "+w.what, "for", logged, "elapsed", waited().Round(100*time.Millisecond).String(), Remedies(state.commands))
		}
		return retry.RetryableError(errWaiting)
	})
	switch {
	case errors.Is(err, errWaiting):
		return w.timeout(waited(), state)
	case err != nil && ctx.Err() != nil:
		if cause := context.Cause(ctx); fault.CodeOf(cause) != fault.Unexpected {
			return cause
		}
		return fault.New(fault.Transient, "stopped while waiting for %s", w.what).Because("%s", state.missing).Hint("%s", remedy.Resume)
	}
	return err
}

// timeout is the error of a wait whose time is up.
func (w wait) timeout(waited time.Duration, last waitState) error {
	// Callers roll back or stall after a timeout, but neither a denial nor an unreadable cluster shows a failure.
	if !last.deniedAt.IsZero() || errors.Is(last.err, workload.ErrUnknown) {
		return last.err
	}
	if last.outcome.Refusal != nil {
		return last.outcome.Refusal
	}
	after, halted, note := w.limit.Floor, false, ""
	if waited >= progressCeiling {
		after = waited.Round(time.Second)
	}
	if w.limit.Blocks > 0 {
		after = waited.Round(time.Second)
		halted = w.pulse.HaltSuspected()
		switch {
		case halted:
			note = "; the chain is halted"
		case w.pulse.Idle():
			note = "; the chain produces blocks only for transactions, and has none"
		}
	}
	err := fault.New(fault.TimedOut, "timed out after %s waiting for %s", after, w.what).
		Because("%s%s", cmp.Or(Advice(last.err), remedy.Text(last.missing)), note).DefaultHint()
	if halted {
		err = err.Hint("find the cause with: %s", remedy.Doctor())
	}
	return fault.About(err, fault.Subject{Awaited: w.what})
}
