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

// progressEvery is how often an unchanged wait says that it still waits.
const progressEvery = 10 * time.Second

// denialGrace is how long a wait tolerates 401 and 403 for a request that has succeeded before.
// An API server that is starting answers requests before it has loaded the RBAC rules.
const denialGrace = time.Minute

// errWaiting is the retryable "not yet".
var errWaiting = errors.New("not yet")

// Wait asks cond every so often until it is done, for at most limit. cond
// returns what it is waiting for; a change of it is logged. Transient errors
// and time-outs of single questions are waited out, and for a minute so is a denial of
// an API request that has succeeded before. Any other error ends the
// wait. When the time is up, the last word of cond is in the error.
func (s *Session) Wait(ctx context.Context, what string, limit, every time.Duration, cond func(context.Context) (done bool, waitingFor string, err error)) error {
	return s.WaitOn(ctx, nil, what, limit, every, cond)
}

// WaitOn is Wait that also asks cond as soon as changes tells of something, such as
// Workloads.Changes. The context of changes ends with the wait.
func (s *Session) WaitOn(ctx context.Context, changes func(context.Context) <-chan struct{}, what string, limit, every time.Duration, cond func(context.Context) (done bool, waitingFor string, err error)) error {
	var changed <-chan struct{} // nil: nothing comes
	if changes != nil {
		watching, stop := context.WithCancel(ctx)
		defer stop()
		changed = changes(watching)
	}
	return s.wait(ctx, wait{what, Limit{Floor: limit}, every, changed, nil}, cond)
}

// WaitBlocks is Wait for something that takes blocks: it asks cond with each of them, and
// so often when none comes; of a slow chain less often.
func (s *Session) WaitBlocks(ctx context.Context, what string, limit Limit, every time.Duration, cond func(context.Context, *Pulse) (done bool, waitingFor string, err error)) error {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	p := s.Pulse(watching)
	return s.wait(ctx, wait{what, limit, every, p.made, p}, func(ctx context.Context) (bool, string, error) { return cond(ctx, p) })
}

// wait describes one.
type wait struct {
	what    string
	limit   Limit
	every   time.Duration
	changed <-chan struct{}
	pulse   *Pulse // nil when the limit has no blocks
}

// pause is how long to wait for the next question, if nothing changes.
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

func (s *Session) wait(ctx context.Context, w wait, cond func(context.Context) (done bool, waitingFor string, err error)) error {
	start := s.Now()
	var last, said string
	var saidAt time.Time
	var denied error // the last result of cond, if that is a tolerated denial
	var failed error // the last result of cond
	var deniedAt time.Time
	asked := false
	waited := func() time.Duration { return s.Now().Sub(start) }
	// The pause is taken before a question, since a backoff's own can't be cut short.
	goOn := retry.BackoffFunc(func() (time.Duration, bool) { return 1, w.limit.Over(w.pulse.withoutProgress(waited()), w.pulse) })
	err := retry.Do(ctx, goOn, func(ctx context.Context) error {
		if asked {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-w.changed:
			case <-time.After(w.pause(waited())):
			}
		}
		asked = true
		var q quoted
		asking, wasAllowed := kube.TraceDenials(context.WithValue(ctx, quotedKey{}, &q))
		done, now, err := cond(asking)
		if denied == nil {
			deniedAt = s.Now()
		}
		denied, failed = nil, err
		switch {
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx)
		case wasAllowed(err) && s.Now().Sub(deniedAt) < denialGrace:
			denied, now = err, Quote(asking, err)
		case err != nil:
			if c := fault.CodeOf(err); c != fault.Transient && c != fault.TimedOut {
				return err
			}
			now = Quote(asking, err)
		case done:
			return nil
		}
		last = now
		if now != said || time.Since(saidAt) > progressEvery {
			said, saidAt = now, time.Now()
			s.Log.Info("waiting: "+w.what, "for", now, "elapsed", waited().Round(100*time.Millisecond).String(), Remedies(q.commands))
		}
		return retry.RetryableError(errWaiting)
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errWaiting) && denied != nil:
		return denied
	case errors.Is(err, errWaiting):
		return w.timeout(waited(), last, failed)
	case ctx.Err() != nil:
		if cause := context.Cause(ctx); fault.CodeOf(cause) != fault.Unexpected {
			return cause
		}
		return fault.New(fault.Transient, "stopped while waiting for %s", w.what).Because("%s", last).Hint("%s", remedy.Resume)
	}
	return err
}

// timeout is the error of a wait whose time is up. last and failed are the results of its last poll.
func (w wait) timeout(waited time.Duration, last string, failed error) error {
	if errors.Is(failed, workload.ErrUnknown) { // callers roll back or stall after a timeout, but this shows no failure
		return failed
	}
	after, halted, note := w.limit.Floor, false, ""
	if w.limit.Blocks > 0 {
		switch after, halted = waited.Round(time.Second), w.pulse.HaltSuspected(); {
		case halted:
			note = "; the chain is halted"
		case w.pulse.Idle():
			note = "; the chain produces blocks only for transactions, and has none"
		}
	}
	err := fault.New(fault.TimedOut, "timed out after %s waiting for %s", after, w.what).Because("%s%s", cmp.Or(Advice(failed), remedy.Text(last)), note).DefaultHint()
	if halted {
		err = err.Hint("find the cause with: %s", remedy.Doctor())
	}
	return fault.About(err, fault.Subject{Awaited: w.what})
}
