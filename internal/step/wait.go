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

// authErrorGracePeriod is how long a wait tolerates 401 and 403 for a request that has succeeded before.
// An API server that is starting answers requests before it has loaded the RBAC rules.
const denialGrace = time.Minute

// maxExtendedWait is the time after which progress no longer extends a wait. It is a duration and not a number of
// blocks, because a paused chain produces no blocks. It leaves time for a rollback before the deadline of a run, which
// is one day.
const progressCeiling = 20 * time.Hour

// errWaiting makes the retry loop poll again.
var errWaiting = errors.New("not yet")

// Wait calls poll at an interval until its result ends the wait, for at most limit. description names what is awaited,
// for the log and the timeout error. Each change of what is still missing is logged.
//
// Transient errors and the timeouts of single requests are retried. An authorization error for an API request that has
// succeeded before is retried for a minute. Any other error ends the wait.
func (s *Session) Wait(ctx context.Context, description string, limit, interval time.Duration, poll Poll) error {
	return s.WaitOn(ctx, nil, description, limit, interval, poll)
}

// WaitWithEvents is like Wait, but also polls after each event on the channel that watchChanges returns. The context of
// watchChanges ends with the wait.
func (s *Session) WaitOn(
	ctx context.Context, watchChanges func(context.Context) <-chan struct{}, description string, limit, interval time.Duration, poll Poll,
) error {
	var changed <-chan struct{}
	if watchChanges != nil {
		watchCtx, stop := context.WithCancel(ctx)
		defer stop()
		changed = watchChanges(watchCtx)
	}
	return s.wait(ctx, wait{what: description, limit: Limit{Floor: limit}, every: interval, changed: changed}, poll)
}

// WaitOnBlocks is like Wait, for a condition that depends on new blocks. It polls after each block, and also at the
// given interval. On a slow chain, that interval is extended.
func (s *Session) WaitBlocks(
	ctx context.Context, description string, limit Limit, interval time.Duration, poll func(context.Context, *Pulse) (Outcome, error),
) error {
	watchCtx, stop := context.WithCancel(ctx)
	defer stop()
	monitor := s.Pulse(watchCtx)
	spec := wait{what: description, limit: limit, every: interval, changed: monitor.newBlock, pulse: monitor}
	return s.wait(ctx, spec, func(ctx context.Context) (Outcome, error) { return poll(ctx, monitor) })
}

// waitSpec has the parameters of one wait.
type wait struct {
	what    string
	limit   Limit
	every   time.Duration
	changed <-chan struct{}
	pulse   *Pulse // nil when the limit has no blocks
}

// nextPollDelay is the time until the next poll, if nothing changes.
func (w wait) pause(waited time.Duration) time.Duration {
	delay := w.every
	if w.pulse != nil {
		delay = max(delay, w.pulse.Interval()/20)
	}
	delay, _ = retry.WithJitterPercent(10, retry.NewConstant(max(delay, 1))).Next()
	if remaining := w.limit.Floor - waited; remaining > 0 {
		return min(delay, remaining)
	}
	return delay
}

// isTimeUp reports whether the time is up. Progress restarts the timeout, so only the time since the last progress
// counts, until the wait has lasted for maxExtendedWait.
func (w wait) over(waited, sinceProgress time.Duration) bool {
	if waited < progressCeiling {
		waited = min(waited, sinceProgress)
	}
	return w.limit.Over(waited, w.pulse)
}

// waitState is what the polls of a wait have found.
type waitState struct {
	outcome  Outcome   // of the last poll whose requests succeeded
	err      error     // of the last poll
	deniedAt time.Time // when the current series of tolerated authorization errors began, or zero
	missing  string    // what the last poll was still waiting for
	commands []remedy.Command
	advanced time.Time // when a poll last reported progress
}

// update polls once. It returns errWaiting if the wait continues, and otherwise the result of the wait.
func (w *waitState) update(ctx context.Context, poll Poll, now func() time.Time) error {
	var collected quoted
	pollCtx, wasAllowed := kube.TraceDenials(context.WithValue(ctx, quotedKey{}, &collected))
	result, err := poll(pollCtx)
	if result.Progress {
		w.advanced = time.Now()
	}
	deniedAt := cmp.Or(w.deniedAt, now())
	w.err, w.deniedAt = err, time.Time{}
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case result.Failure != nil, err == nil && result.Done:
		return result.Failure
	case err == nil:
		w.outcome = result
	case wasAllowed(err) && now().Sub(deniedAt) < denialGrace:
		w.deniedAt = deniedAt
	case !fault.Is(err, fault.Transient) && !fault.Is(err, fault.TimedOut):
		return err
	}
	w.missing = result.Waiting
	if obstacle := cmp.Or(err, result.Refusal); obstacle != nil {
		w.missing = Quote(pollCtx, obstacle)
	}
	w.commands = collected.commands
	return errWaiting
}

func (s *Session) wait(ctx context.Context, spec wait, poll Poll) error {
	start, isFirstPoll := s.Now(), true
	var state waitState
	var logged string
	var loggedAt time.Time
	waited := func() time.Duration { return s.Now().Sub(start) }
	// The backoff only ends the loop, and has a negligible delay. The real pause is inside the loop, because an event
	// could not shorten the delay of a backoff.
	untilLimit := retry.BackoffFunc(func() (time.Duration, bool) {
		return 1, spec.over(waited(), time.Since(state.advanced))
	})
	err := retry.Do(ctx, untilLimit, func(ctx context.Context) error {
		if !isFirstPoll {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-spec.changed:
			case <-time.After(spec.pause(waited())):
			}
		}
		isFirstPoll = false
		if err := state.update(ctx, poll, s.Now); !errors.Is(err, errWaiting) {
			return err
		}
		if state.missing != logged || time.Since(loggedAt) > progressLogInterval {
			logged, loggedAt = state.missing, time.Now()
			s.Log.Info("waiting: "+spec.what, "for", logged, "elapsed", waited().Round(100*time.Millisecond).String(), Remedies(state.commands))
		}
		return retry.RetryableError(errWaiting)
	})
	switch {
	case errors.Is(err, errWaiting):
		return spec.timeout(waited(), state)
	case err != nil && ctx.Err() != nil:
		if cause := context.Cause(ctx); fault.CodeOf(cause) != fault.Unexpected {
			return cause
		}
		return fault.New(fault.Transient, "stopped while waiting for %s", spec.what).Because("%s", state.missing).Hint("%s", remedy.Resume)
	}
	return err
}

// timeoutError is the error of a wait whose time is up.
func (w wait) timeout(waited time.Duration, last waitState) error {
	// Callers treat a timeout as a failure, and may roll back. An authorization error or an unreadable cluster does not
	// show that anything has failed, so that error is returned instead.
	if !last.deniedAt.IsZero() || errors.Is(last.err, workload.ErrUnknown) {
		return last.err
	}
	if last.outcome.Refusal != nil {
		return last.outcome.Refusal
	}
	elapsed, halted, note := w.limit.Floor, false, ""
	if waited >= progressCeiling {
		elapsed = waited.Round(time.Second)
	}
	if w.limit.Blocks > 0 {
		elapsed = waited.Round(time.Second)
		halted = w.pulse.HaltSuspected()
		switch {
		case halted:
			note = "; the chain is halted"
		case w.pulse.Idle():
			note = "; the chain produces blocks only for transactions, and has none"
		}
	}
	err := fault.New(fault.TimedOut, "timed out after %s waiting for %s", elapsed, w.what).
		Because("%s%s", cmp.Or(Advice(last.err), remedy.Text(last.missing)), note).DefaultHint()
	if halted {
		err = err.Hint("find the cause with: %s", remedy.Doctor())
	}
	return fault.About(err, fault.Subject{Awaited: w.what})
}
