package step

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// progressLogInterval is how often a wait repeats an unchanged state in the log.
const progressLogInterval = 10 * time.Second

// authErrorGracePeriod is how long a wait tolerates 401 and 403 for a request that has succeeded before.
// An API server that is starting answers requests before it has loaded the RBAC rules.
const authErrorGracePeriod = time.Minute

// maxExtendedWait is the time after which progress no longer extends a wait. It is a duration and not a number of
// blocks, because a paused chain produces no blocks. It leaves time for a rollback before the deadline of a run, which
// is one day.
const maxExtendedWait = 20 * time.Hour

// errWaiting makes the retry loop poll again.
var errWaiting = errors.New("not yet")

// Wait calls poll at an interval until its result ends the wait, for at most limit. description names what is awaited,
// for the log and the timeout error. Each change of what is still missing is logged.
//
// Transient errors and the timeouts of single requests are retried. An authorization error for an API request that has
// succeeded before is retried for a minute. Any other error ends the wait.
func (s *Session) Wait(ctx context.Context, description string, limit, interval time.Duration, poll Poll) error {
	return s.WaitWithEvents(ctx, nil, description, limit, interval, poll)
}

// WaitWithEvents is like Wait, but also polls after each event on the channel that watchChanges returns. The context of
// watchChanges ends with the wait.
func (s *Session) WaitWithEvents(
	ctx context.Context, watchChanges func(context.Context) <-chan struct{}, description string, limit, interval time.Duration, poll Poll,
) error {
	var changed <-chan struct{}
	if watchChanges != nil {
		watchCtx, stop := context.WithCancel(ctx)
		defer stop()
		changed = watchChanges(watchCtx)
	}
	return s.wait(ctx, waitSpec{description: description, limit: WaitLimit{MinDuration: limit}, pollInterval: interval, changed: changed}, poll)
}

// WaitOnBlocks is like Wait, for a condition that depends on new blocks. It polls after each block, and also at the
// given interval. On a slow chain, the interval is extended to a twentieth of the block time.
func (s *Session) WaitOnBlocks(
	ctx context.Context, description string, limit WaitLimit, interval time.Duration, poll func(context.Context, *BlockMonitor) (PollResult, error),
) error {
	watchCtx, stop := context.WithCancel(ctx)
	defer stop()
	monitor := s.MonitorBlocks(watchCtx)
	spec := waitSpec{description: description, limit: limit, pollInterval: interval, changed: monitor.newBlock, blocks: monitor}
	return s.wait(ctx, spec, func(ctx context.Context) (PollResult, error) { return poll(ctx, monitor) })
}

// waitSpec has the parameters of one wait.
type waitSpec struct {
	description  string
	limit        WaitLimit
	pollInterval time.Duration
	changed      <-chan struct{} // triggers an early poll; may be nil
	blocks       *BlockMonitor   // set only by WaitOnBlocks
}

// nextPollDelay is the time until the next poll, if nothing changes.
func (w waitSpec) nextPollDelay(waited time.Duration) time.Duration {
	delay := w.pollInterval
	if w.blocks != nil {
		delay = max(delay, w.blocks.Interval()/20)
	}
	delay, _ = backoff.Jittered(10, retry.NewConstant(max(delay, 1)))(0)
	if remaining := w.limit.MinDuration - waited; remaining > 0 {
		return min(delay, remaining)
	}
	return delay
}

// isTimeUp reports whether the wait has reached its limit. Progress restarts the timeout, so only the time since the
// last progress counts, until the wait has lasted for maxExtendedWait.
func (w waitSpec) isTimeUp(waited, sinceProgress time.Duration) bool {
	if waited < maxExtendedWait {
		waited = min(waited, sinceProgress)
	}
	return w.limit.IsReached(waited, w.blocks)
}

// waitState is what the polls of a wait have found.
type waitState struct {
	outcome        PollResult       // the result of the last poll that returned no error
	err            error            // the error of the last poll
	deniedAt       time.Time        // when the current series of tolerated authorization errors began, or zero
	missing        string           // what the last poll was still waiting for
	commands       []remedy.Command // the commands that the text in missing suggests
	lastProgressAt time.Time        // when a poll last reported progress
}

// update polls once. It returns errWaiting if the wait continues, and otherwise the result of the wait.
func (w *waitState) update(ctx context.Context, poll Poll, now func() time.Time) error {
	var collected quotedCommands
	pollCtx, wasAllowedBefore := kube.TraceDenials(context.WithValue(ctx, quotedKey{}, &collected))
	result, err := poll(pollCtx)
	if result.MadeProgress {
		w.lastProgressAt = time.Now()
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
	case wasAllowedBefore(err) && now().Sub(deniedAt) < authErrorGracePeriod:
		w.deniedAt = deniedAt
	case !fault.HasCode(err, fault.Transient) && !fault.HasCode(err, fault.TimedOut):
		return err
	}
	w.missing = result.WaitingFor
	if obstacle := cmp.Or(err, result.Obstacle); obstacle != nil {
		w.missing = QuoteError(pollCtx, obstacle)
	}
	w.commands = collected.commands
	return errWaiting
}

func (s *Session) wait(ctx context.Context, spec waitSpec, poll Poll) error {
	start, isFirstPoll := s.Now(), true
	var state waitState
	var logged string
	var loggedAt time.Time
	waited := func() time.Duration { return s.Now().Sub(start) }
	// This backoff only decides when the loop ends; its delay is one nanosecond. The real pause is the select below,
	// because an event must be able to cut the pause short, which the retry package does not support.
	untilLimit := func(uint64) (time.Duration, bool) {
		return 1, spec.isTimeUp(waited(), time.Since(state.lastProgressAt))
	}
	err := backoff.Retry(ctx, untilLimit, func(ctx context.Context) error {
		if !isFirstPoll {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-spec.changed:
			case <-time.After(spec.nextPollDelay(waited())):
			}
		}
		isFirstPoll = false
		if err := state.update(ctx, poll, s.Now); !errors.Is(err, errWaiting) {
			return err
		}
		if state.missing != logged || time.Since(loggedAt) > progressLogInterval {
			logged, loggedAt = state.missing, time.Now()
			s.Log.Info("waiting: "+spec.description, "for", logged, "elapsed", waited().Round(100*time.Millisecond).String(), RemediesAttr(state.commands))
		}
		return retry.RetryableError(errWaiting)
	})
	switch {
	case errors.Is(err, errWaiting):
		return spec.timeoutError(waited(), state)
	case err != nil && ctx.Err() != nil:
		if cause := context.Cause(ctx); fault.CodeOf(cause) != fault.Unexpected {
			return cause
		}
		return fault.New(fault.Transient, "stopped while waiting for %s", spec.description).Because("%s", state.missing).
			WithAdvice("%s", remedy.RunAgainToResume)
	}
	return err
}

// timeoutError is the error of a wait whose time is up.
func (w waitSpec) timeoutError(waited time.Duration, last waitState) error {
	// If the last poll was denied access or could not read a cluster, the awaited change might well have succeeded
	// unseen. Return the poll's error and not a timeout, because callers treat a timeout as a failure, and might roll
	// back their change.
	if !last.deniedAt.IsZero() || errors.Is(last.err, workload.ErrClusterUnreadable) {
		return last.err
	}
	if last.outcome.Obstacle != nil {
		return last.outcome.Obstacle
	}
	elapsed, halted, note := w.limit.MinDuration, false, ""
	if waited >= maxExtendedWait {
		elapsed = waited.Round(time.Second)
	}
	if w.limit.Blocks > 0 {
		elapsed = waited.Round(time.Second)
		halted = w.blocks.IsHaltSuspected()
		switch {
		case halted:
			note = "; the chain is halted"
		case w.blocks.IsIdle():
			note = "; the chain produces blocks only for transactions, and has none"
		}
	}
	err := fault.New(fault.TimedOut, "timed out after %s waiting for %s", elapsed, w.description).
		Because("%s%s", cmp.Or(ErrorAdvice(last.err), remedy.Text(last.missing)), note).WithDefaultAdvice()
	if halted {
		err = err.WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	return fault.WithSubject(err, fault.Subject{WaitGoal: w.description})
}
