package watch

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// seen is one look: when it began, and which drift it had to leave alone.
type seen struct {
	At   time.Duration
	Skip string
}

// looks runs the watcher for a time of the test's own clock. Each look takes what answer
// says, and events tells the watcher of changes.
func looks(t *testing.T, lasts time.Duration, answer func(n int) (reconciler.Outcome, error), events ...time.Duration) []seen {
	t.Helper()
	var all []seen
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		start := time.Now()
		w := newWatcher(&step.Session{Log: slog.New(slog.DiscardHandler)}, Config{Debounce: 200 * time.Millisecond, Resync: 20 * time.Second},
			func(_ context.Context, o reconciler.Options) (reconciler.Outcome, error) {
				all = append(all, seen{time.Since(start), o.Skip})
				out, err := answer(len(all))
				if o.Skip != "" && o.Skip == out.Report.Summary() {
					out.Ending = reconciler.Reported
				}
				return out, err
			})
		for _, at := range events {
			time.AfterFunc(at, w.touch)
		}
		w.react(ctx)
	})
	return all
}

func times(all []seen) (at []time.Duration) {
	for _, one := range all {
		at = append(at, one.At)
	}
	return at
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
			lasts: 50 * time.Second, answer: always(reconciler.AsWanted),
			want: []time.Duration{200 * ms, 20_200 * ms, 40_200 * ms},
		},
		"events that come together are one look, and put off the next": {
			lasts: 25 * time.Second, answer: always(reconciler.AsWanted), events: []time.Duration{5000 * ms, 5050 * ms, 5100 * ms, 5190 * ms},
			want: []time.Duration{200 * ms, 5200 * ms},
		},
		"a run is at work: its end may be missed": {
			lasts: 12 * time.Second, answer: always(reconciler.Busy),
			want: []time.Duration{200 * ms, 5200 * ms, 10_200 * ms},
		},
		"what is only told may mend itself without an event": {
			lasts: 25 * time.Second, answer: always(reconciler.Reported),
			want: []time.Duration{200 * ms, 10_200 * ms, 20_200 * ms},
		},
		"a repair is looked at again at once": {
			lasts: 10 * time.Second, answer: func(n int) (reconciler.Outcome, error) {
				return reconciler.Outcome{Ending: map[bool]reconciler.Ending{true: reconciler.Repaired, false: reconciler.AsWanted}[n == 1]}, nil
			},
			want: []time.Duration{200 * ms, 400 * ms},
		},
		"drains that wait are looked at more often": {
			lasts: 15 * time.Second, answer: func(int) (reconciler.Outcome, error) {
				return reconciler.Outcome{Ending: reconciler.AsWanted, Waits: time.Unix(1, 0)}, nil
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
			require.Equal(t, c.want, times(looks(t, c.lasts, c.answer, c.events...)))
		})
	}
}

func failed(subject string) reconciler.Outcome {
	return reconciler.Outcome{Ending: reconciler.Failed, Report: drift.Report{Differences: []drift.Difference{{Kind: drift.Unstaked, Subject: subject, Found: "has no stake"}}}}
}

func TestAFailedRepairIsTriedAgainAfterItsPauseOnly(t *testing.T) {
	t.Parallel()
	one := failed("validator-4").Report.Summary()
	all := looks(t, 8*time.Second, func(n int) (reconciler.Outcome, error) {
		if n == 2 { // the event changes nothing: the same drift is left out
			return reconciler.Outcome{Ending: reconciler.Reported}, nil
		}
		return failed("validator-4"), nil
	}, time.Second)
	require.Equal(t, []seen{{200 * ms, ""}, {1200 * ms, one}, {2200 * ms, ""}, {6200 * ms, ""}}, all)
}

func TestAnotherDriftDoesntWaitForTheFailedOne(t *testing.T) {
	t.Parallel()
	all := looks(t, 4*time.Second, func(n int) (reconciler.Outcome, error) {
		if n == 1 {
			return failed("validator-4"), nil
		}
		return failed("validator-5"), nil // whose pauses begin anew
	}, time.Second)
	one := failed("validator-4").Report.Summary()
	require.Equal(t, []seen{{200 * ms, ""}, {1200 * ms, one}, {3200 * ms, ""}}, all)
}

// tries are the reconciliations that were allowed to repair.
func tries(all []seen) []seen {
	return slices.DeleteFunc(slices.Clone(all), func(s seen) bool { return s.Skip != "" })
}

func longestGap(all []seen) (gap time.Duration) {
	for i := 1; i < len(all); i++ {
		gap = max(gap, all[i].At-all[i-1].At)
	}
	return gap
}

func TestPausesAfterFailuresAreBounded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		repair drift.Repair
		pause  time.Duration
	}{
		"a scale-up":           {drift.Repair{Operation: operation.ScaleUp}, 5 * time.Minute},
		"an upgrade":           {drift.Repair{Operation: operation.Upgrade}, 10 * time.Second},
		"a pending transition": {drift.Repair{Operation: operation.Roll, Resume: true}, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := looks(t, 2*time.Hour, func(int) (reconciler.Outcome, error) {
				o := failed("validator-4")
				o.Report.Repair = &c.repair
				return o, nil
			})
			require.Equal(t, c.pause, longestGap(tries(all)))
			require.Equal(t, 10*time.Second, longestGap(all), "the network is checked during the pause")
		})
	}
}

func TestAnUpgradeDoesNotWaitForThePauseOfAnotherRepair(t *testing.T) {
	t.Parallel()
	const due = 40 // the reconciliation that finds the upgrade's height near, during a long pause
	all := looks(t, time.Hour, func(n int) (reconciler.Outcome, error) {
		o := failed("validator-4")
		o.Report.Repair = &drift.Repair{Operation: operation.ScaleUp}
		if n >= due {
			o.Report.Repair.Operation = operation.Upgrade
		}
		return o, nil
	})
	require.NotEmpty(t, all[due-1].Skip)
	require.Equal(t, seen{At: all[due-1].At + 200*ms}, all[due])
}
