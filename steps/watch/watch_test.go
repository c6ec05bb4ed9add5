package watch

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// reconciliations runs the watcher in virtual time. answer supplies the result of each reconciliation,
// and events are the times at which the watcher is notified of a change.
func reconciliations(t *testing.T, lasts time.Duration, answer func(n int) (reconciler.Outcome, error), events ...time.Duration) []time.Duration {
	t.Helper()
	var all []time.Duration
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		start := time.Now()
		w := newWatcher(&step.Session{Log: slog.New(slog.DiscardHandler)}, Config{Debounce: 200 * time.Millisecond, Resync: 20 * time.Second},
			func(context.Context, reconciler.Options) (reconciler.Outcome, error) {
				all = append(all, time.Since(start))
				return answer(len(all))
			})
		for _, at := range events {
			time.AfterFunc(at, w.requestReconcile)
		}
		w.reconcileLoop(ctx)
	})
	return all
}

func always(ending reconciler.Ending) func(int) (reconciler.Outcome, error) {
	return func(int) (reconciler.Outcome, error) { return reconciler.Outcome{Ending: ending}, nil }
}

const ms = time.Millisecond

func TestWhenTheWatcherLooks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lasts  time.Duration
		answer func(int) (reconciler.Outcome, error)
		events []time.Duration
		want   []time.Duration
	}{
		"all is as wanted: every so often": {
			lasts: 50 * time.Second, answer: always(reconciler.InDesiredState),
			want: []time.Duration{200 * ms, 20_200 * ms, 40_200 * ms},
		},
		"events that come together are one look, and put off the next": {
			lasts: 25 * time.Second, answer: always(reconciler.InDesiredState), events: []time.Duration{5000 * ms, 5050 * ms, 5100 * ms, 5190 * ms},
			want: []time.Duration{200 * ms, 5200 * ms},
		},
		"a run is at work: its end may be missed": {
			lasts: 12 * time.Second, answer: always(reconciler.RunInProgress),
			want: []time.Duration{200 * ms, 5200 * ms, 10_200 * ms},
		},
		"what is only told may mend itself without an event": {
			lasts: 25 * time.Second, answer: always(reconciler.DriftReported),
			want: []time.Duration{200 * ms, 10_200 * ms, 20_200 * ms},
		},
		"a repair is looked at again at once": {
			lasts: 10 * time.Second, answer: func(n int) (reconciler.Outcome, error) {
				return reconciler.Outcome{Ending: map[bool]reconciler.Ending{true: reconciler.Repaired, false: reconciler.InDesiredState}[n == 1]}, nil
			},
			want: []time.Duration{200 * ms, 400 * ms},
		},
		"drains that wait are looked at more often": {
			lasts: 15 * time.Second, answer: func(int) (reconciler.Outcome, error) {
				return reconciler.Outcome{Ending: reconciler.InDesiredState, Waits: time.Unix(1, 0)}, nil
			},
			want: []time.Duration{200 * ms, 10_200 * ms},
		},
		"nothing answers: after pauses that double up to ten seconds": {
			lasts: 31 * time.Second, answer: func(int) (reconciler.Outcome, error) { return reconciler.Outcome{}, errors.New("no route to host") },
			want: []time.Duration{200 * ms, 2200 * ms, 6200 * ms, 14_200 * ms, 24_200 * ms},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, reconciliations(t, c.lasts, c.answer, c.events...))
		})
	}
}

func TestTheWatcherReconcilesWhenABackoffEnds(t *testing.T) {
	t.Parallel()
	outcomes := []reconciler.Outcome{
		{Ending: reconciler.RepairFailed},
		{Ending: reconciler.DriftReported, Report: drift.Report{Backoff: 13 * time.Second}},
		{Ending: reconciler.DriftReported, Report: drift.Report{Backoff: 3 * time.Second}},
		{Ending: reconciler.InDesiredState},
	}
	got := reconciliations(t, 30*time.Second, func(n int) (reconciler.Outcome, error) { return outcomes[n-1], nil })
	require.Equal(t, []time.Duration{200 * ms, 2200 * ms, 12_200 * ms, 15_200 * ms}, got)
}

// The simulator replays a history only if the watcher's timing does not depend on the random choice of a select.
func TestAnEventDoesNotDelayAReconciliationThatIsDue(t *testing.T) {
	t.Parallel()
	outage := func(int) (reconciler.Outcome, error) {
		return reconciler.Outcome{Ending: reconciler.RepairFailed, Failure: fault.New(fault.Transient, "no route to host")}, nil
	}
	for range 30 {
		require.Equal(t, []time.Duration{200 * ms, 2200 * ms}, reconciliations(t, 3*time.Second, outage, time.Second))
	}
}
