package step_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestHintsNameTheCallersFlagOrParameter(t *testing.T) {
	t.Parallel()
	for asker, want := range map[string]string{
		"Workflow":  "several; set -p network=NAME",
		step.Plugin: "several; set --network NAME",
		"Job":       "several; set ROLLCALL_NETWORK",
		"":          "several; set ROLLCALL_NETWORK",
	} {
		err := fault.New(fault.Config, "several").Hint("set ROLLCALL_NETWORK")
		require.EqualError(t, step.AdaptHints(asker, err), want, asker)
	}
	both := errors.Join(errors.New("a"), fault.New(fault.Config, "b ROLLCALL_NETWORK").Hint("check ROLLCALL_NETWORK and ROLLCALL_NAMESPACE"))
	require.EqualError(t, step.AdaptHints(step.Plugin, both), "a\nb ROLLCALL_NETWORK; check --network NAME and -n NAMESPACE", "only advice is changed")
	require.NoError(t, step.AdaptHints(step.Plugin, nil))
}

func TestAWrappedHintIsAdaptedAndStillReportedAsTheNextStep(t *testing.T) {
	t.Parallel()
	inner := fault.New(fault.Config, "no network is selected").Because("there are two").Hint("set ROLLCALL_NETWORK")
	err := fmt.Errorf("plan: %w", step.AdaptHints(step.Plugin, fmt.Errorf("status: %w", inner)))
	require.Equal(t, fault.Report{Summary: "plan: status: no network is selected", Cause: "there are two", Next: "set --network NAME"}, fault.Describe(err))
	require.ErrorIs(t, err, inner)
	require.Equal(t, fault.Config, fault.CodeOf(err))
}

func TestARepairNeverHasTheConsentToAPause(t *testing.T) {
	t.Parallel()
	s := &step.Session{}
	s.Common.AllowPause = true
	require.True(t, s.MayPause())
	s.Common.Repair = true
	require.False(t, s.MayPause())
}

func TestALineNamesItsCommandOnce(t *testing.T) {
	t.Parallel()
	inner := fault.New(fault.TimedOut, "no block").Hint("run: kubectl rollcall roll")
	require.Equal(t, "unproven: no block; wait; run: kubectl rollcall roll",
		step.Line(fault.New(fault.TimedOut, "unproven: %w", inner).Hint("wait; run: kubectl rollcall roll")))
	other := fault.New(fault.TimedOut, "unproven: %w", inner).Hint("run: kubectl rollcall roll a")
	require.Equal(t, other.Error(), step.Line(other))
}
