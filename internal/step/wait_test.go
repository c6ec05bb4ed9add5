package step_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// inFakeTime runs a test with a clock that jumps whenever everybody waits.
func inFakeTime(t *testing.T, f func(t *testing.T, s *step.Session, log *bytes.Buffer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		f(t, &step.Session{Now: time.Now, Log: slog.New(slog.NewTextHandler(&log, nil))}, &log)
	})
}

func TestWaitEndsWhenDone(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *step.Session, log *bytes.Buffer) {
		start, asked := time.Now(), 0
		err := s.Wait(t.Context(), "pods ready", time.Minute, time.Second, func(context.Context) (step.PollResult, error) {
			asked++
			return step.DoneIf(asked == 5, fmt.Sprintf("%d pods", 5-asked)), nil
		})
		require.NoError(t, err)
		require.InDelta(t, 4*time.Second, time.Since(start), float64(time.Second))
		for _, word := range []string{"4 pods", "3 pods", "2 pods", "1 pods"} {
			require.Contains(t, log.String(), word, "a change is said")
		}
	})
}

func TestWaitIsBoundedAndKeepsTheLastWord(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *step.Session, log *bytes.Buffer) {
		start := time.Now()
		err := s.Wait(t.Context(), "pods ready", time.Minute, time.Second, func(context.Context) (step.PollResult, error) {
			return step.Waiting("pod validator-4"), nil
		})
		require.Equal(t, fault.TimedOut, fault.CodeOf(err))
		require.ErrorContains(t, err, "timed out after 1m0s waiting for pods ready: pod validator-4")
		require.ErrorContains(t, err, "run again")
		require.InDelta(t, time.Minute, time.Since(start), float64(2*time.Second))
		lines := strings.Count(log.String(), "\n")
		require.InDelta(t, 6, lines, 2, "an unchanged wait is said every ten seconds, not every second:\n%s", log)
	})
}

func TestWaitOutlastsTransientErrors(t *testing.T) {
	t.Parallel()
	for name, passing := range map[string]error{
		"an outside part that failed":   fault.New(fault.Transient, "no answer"),
		"a question that took too long": fault.New(fault.TimedOut, "no answer"),
		"a request's own deadline":      fmt.Errorf("no answer: %w", context.DeadlineExceeded),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFakeTime(t, func(t *testing.T, s *step.Session, log *bytes.Buffer) {
				asked := 0
				err := s.Wait(t.Context(), "x", time.Minute, time.Second, func(context.Context) (step.PollResult, error) {
					asked++
					if asked < 3 {
						return step.PollResult{}, passing
					}
					return step.Done(), nil
				})
				require.NoError(t, err)
				require.Contains(t, log.String(), "no answer")
			})
		})
	}
	inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
		err := s.Wait(t.Context(), "x", time.Minute, time.Second, func(context.Context) (step.PollResult, error) {
			return step.PollResult{}, fault.New(fault.Transient, "connection refused")
		})
		require.Equal(t, fault.TimedOut, fault.CodeOf(err))
		require.ErrorContains(t, err, "connection refused", "the last error is kept")
	})
}

func TestWaitEndsAtOnceWithOtherErrors(t *testing.T) {
	t.Parallel()
	for _, final := range []error{
		fault.New(fault.Refused, "unsafe"), fault.New(fault.LockLost, "taken"), fault.New(fault.Config, "another chain"), io.EOF,
	} {
		inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
			asked, start := 0, time.Now()
			err := s.Wait(t.Context(), "x", time.Minute, time.Second, func(context.Context) (step.PollResult, error) {
				asked++
				return step.PollResult{}, final
			})
			require.ErrorIs(t, err, final)
			require.Equal(t, 1, asked)
			require.Zero(t, time.Since(start))
		})
	}
}

func TestWaitSaysWhyItWasStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cause error
		code  fault.Code
		text  string
	}{
		"the lock was lost": {fault.New(fault.LockLost, "lock demo-7: taken over"), fault.LockLost, "taken over"},
		"a signal":          {nil, fault.Transient, "stopped while waiting for x: pod validator-4; run again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
				ctx, cancel := context.WithCancelCause(t.Context())
				time.AfterFunc(10*time.Second, func() { cancel(c.cause) })
				start := time.Now()
				err := s.Wait(ctx, "x", time.Hour, time.Minute, func(context.Context) (step.PollResult, error) {
					return step.Waiting("pod validator-4"), nil
				})
				require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
				require.ErrorContains(t, err, c.text)
				require.Equal(t, 10*time.Second, time.Since(start), "it doesn't sleep on")
			})
		})
	}
}

func TestWaitBlamesTheLostLockNotTheRequestItBroke(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
		ctx, cancel := context.WithCancelCause(t.Context())
		lost := fault.New(fault.LockLost, "taken over")
		err := s.Wait(ctx, "x", time.Hour, time.Second, func(ctx context.Context) (step.PollResult, error) {
			cancel(lost)
			return step.PollResult{}, errors.New("request cancelled")
		})
		require.ErrorIs(t, err, lost)
	})
}

func TestWhatEndsAWait(t *testing.T) {
	t.Parallel()
	jailed, refusal := fault.New(fault.TimedOut, "jailed"), fault.New(fault.Refused, "no quorum")
	for name, c := range map[string]struct {
		outcome   step.PollResult
		err, want error
		took      time.Duration
	}{
		"a failure, whatever its code":          {outcome: step.Failed(jailed), want: jailed},
		"a refusal, when the time is up":        {outcome: step.DoneIfNil(refusal), want: refusal, took: time.Minute},
		"not a result whose request has failed": {outcome: step.Done(), err: fault.New(fault.Transient, "no response"), took: time.Minute},
	} {
		inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
			start := time.Now()
			err := s.Wait(t.Context(), "a block", time.Minute, time.Second, func(context.Context) (step.PollResult, error) { return c.outcome, c.err })
			require.Equal(t, c.took, time.Since(start).Round(time.Second), name)
			require.Equal(t, c.want == nil, step.IsWaitTimeout(err, "a block"), name)
			if c.want != nil {
				require.ErrorIs(t, err, c.want, name)
			}
		})
	}
}

func TestProgressExtendsAWaitUpToItsCeiling(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		advances, took time.Duration
		err            error
	}{
		"progress that ends":          {advances: 3 * time.Hour, took: 4 * time.Hour},
		"progress with a failed poll": {advances: 3 * time.Hour, took: 4 * time.Hour, err: fault.New(fault.Transient, "no response")},
		"progress without an end":     {advances: 48 * time.Hour, took: 20 * time.Hour},
	} {
		inFakeTime(t, func(t *testing.T, s *step.Session, _ *bytes.Buffer) {
			start := time.Now()
			err := s.Wait(t.Context(), "a node", time.Hour, time.Minute, func(context.Context) (step.PollResult, error) {
				return step.Waiting("its start").WithProgress(time.Since(start) < c.advances), c.err
			})
			require.True(t, step.IsWaitTimeout(err, "a node"), name)
			require.Equal(t, c.took, time.Since(start).Round(time.Hour), name)
		})
	}
}
