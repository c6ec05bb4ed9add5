package restart

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestEachStallInAnErrorIsStoredOnce(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "wrapped and joined", func(t *testing.T, f *steptest.Fake) {
		for ordinal := range 3 {
			f.RecordRestart(ordinal)
		}
		runner := runnerOn(t, f)
		inner := step.NeedsUser(roster.Ordinals{0, 1}, fault.New(fault.TimedOut, "inner"))
		outer := step.NeedsUser(roster.Ordinals{1}, fmt.Errorf("outer: %w", inner))

		err := runner.session.StoreStalls(t.Context(), errors.Join(errors.New("unrelated"), outer))
		require.Equal(t, fault.TimedOut, fault.CodeOf(err))
		require.Equal(t, runner.session.Layout.Names(roster.Ordinals{0, 1}), fault.SubjectOf(err).Validators)
		for ordinal, reason := range []string{"inner", "outer: inner", ""} {
			require.Equal(t, reason, runner.PendingTransition(ordinal).Stalled)
		}

		require.NoError(t, runner.EditTransitions(t.Context(), roster.Ordinals{0}, func(record *v1alpha1.Transition) { record.Stalled = "" }))
		require.ErrorIs(t, runner.session.StoreStalls(t.Context(), err), inner)
		require.Empty(t, runner.PendingTransition(0).Stalled)
	})
}
