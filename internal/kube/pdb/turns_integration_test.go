//go:build integration

package pdb_test

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
)

// fleet is a namespace with a budget for each of five validators, and a clock that the test moves.
type fleet struct {
	site
	now time.Time
}

var validators = []string{"alice", "bob", "carol", "dave", "erin"}

func newFleet(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{site: newSite(t), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	for _, name := range validators {
		require.NoError(t, f.apply(t, name, "maxUnavailable: 1"))
	}
	return f
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// process returns a guard that calls patched after each of its writes.
func (f *fleet) process(t *testing.T, patched func()) pdb.Guard {
	t.Helper()
	intercept := func(c *rest.Config) {
		c.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return roundTrip(func(r *http.Request) (*http.Response, error) {
				answer, err := next.RoundTrip(r)
				if r.Method == http.MethodPatch {
					patched()
				}
				return answer, err
			})
		})
	}
	return pdb.Guard{Clients: f.Clients(t, "guard", intercept), Network: onePod(), Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return f.now }}
}

// open returns the budgets that allow an eviction.
func (f *fleet) open(t *testing.T) (names []string) {
	t.Helper()
	l, err := f.Admin().PolicyV1().PodDisruptionBudgets(f.NS).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	for _, b := range l.Items {
		if b.Spec.MaxUnavailable != nil {
			names = append(names, b.Name)
		}
	}
	return names
}

// tolerating judges for a chain that can lose n validators, and never one of vital.
func tolerating(n int, vital ...string) pdb.Observer {
	return func(context.Context, bool) pdb.SafetyCheck {
		return func(open ...pdb.Budget) diag.Finding {
			if len(open) > n || slices.ContainsFunc(open, func(b pdb.Budget) bool { return slices.Contains(vital, b.Name) }) {
				return diag.Finding{Message: "the chain would halt"}
			}
			return diag.Finding{}
		}
	}
}

func reconcile(t *testing.T, g pdb.Guard, judge pdb.Observer) {
	t.Helper()
	_, err := g.Open(t.Context(), judge)
	require.NoError(t, err)
}

func TestBudgetsTakeTurnsAndNeverOpenTooMany(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tolerated int
		every     time.Duration
		want      [][]string
	}{
		"the watcher, one at a time": {1, 10 * time.Second, [][]string{{"alice"}, {"alice"}, {"bob"}, {"bob"}, {"dave"}, {"dave"}, {"erin"}, {"erin"}, {"alice"}}},
		"the CronJob, one at a time": {1, 5 * time.Minute, [][]string{{"alice"}, {"bob"}, {"dave"}, {"erin"}, {"alice"}}},
		"the CronJob, two at a time": {2, 5 * time.Minute, [][]string{{"alice", "bob"}, {"dave", "erin"}, {"alice", "bob"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, judge := newFleet(t), tolerating(c.tolerated, "carol")
			reconcile(t, f.process(t, func() {}), judge) // all were open
			g := f.process(t, func() { require.LessOrEqual(t, len(f.open(t)), c.tolerated) })
			for _, want := range c.want {
				reconcile(t, g, judge)
				require.Equal(t, want, f.open(t))
				f.now = f.now.Add(c.every)
			}
		})
	}
}

func TestTwoProcessesNeverOpenTooMany(t *testing.T) {
	t.Parallel()
	for at, reached := 1, true; reached; at++ { // the write of the first process after which the second one runs
		f, writes := newFleet(t), 0
		_, err := f.process(t, func() {}).Close(t.Context(), "a run is in progress")
		require.NoError(t, err)
		check := func() { require.LessOrEqual(t, len(f.open(t)), 1, "interrupted after write %d", at) }
		second := f.process(t, check)
		first := f.process(t, func() {
			check()
			writes++
			if writes == at {
				reconcile(t, second, tolerating(1, "alice")) // it chooses another budget
			}
		})
		reconcile(t, first, tolerating(1))
		reached = writes >= at
		reconcile(t, second, tolerating(1))
		require.Len(t, f.open(t), 1)
	}
}

func TestTheNextTurnWaitsForAPodThatWentJustBeforeItsBudgetClosed(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	g := f.process(t, func() {})
	reconcile(t, g, tolerating(1))
	f.now = f.now.Add(time.Minute)
	reconcile(t, g, func(ctx context.Context, isOpening bool) pdb.SafetyCheck {
		return tolerating(len(f.open(t)))(ctx, isOpening)
	})
	require.Empty(t, f.open(t))
}

func TestABudgetWithoutItsGuardUsesUpTheMargin(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	g := f.process(t, func() {})
	reconcile(t, g, tolerating(1))
	off := `{"metadata":{"annotations":{"` + v1alpha1.DrainGuardAnnotation + `":"off"}}}`
	_, err := f.Admin().PolicyV1().PodDisruptionBudgets(f.NS).Patch(t.Context(), "erin", types.MergePatchType, []byte(off), metav1.PatchOptions{})
	require.NoError(t, err)
	reconcile(t, g, tolerating(1))
	require.Equal(t, []string{"erin"}, f.open(t))
}
