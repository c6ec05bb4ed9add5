package step_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// completed returns what a session makes of a command in the hint of a wrapped error.
func completed(t *testing.T, s *step.Session, c remedy.Command) string {
	t.Helper()
	inner := fault.New(fault.Refused, "no restart").Because("no quorum").WithAdvice("%s", c)
	err := s.CompleteAdvice(fmt.Errorf("roll: %w", inner))
	require.ErrorIs(t, err, inner)
	report := fault.Describe(err)
	require.Equal(t, "no quorum", report.Cause)
	require.EqualError(t, err, "roll: no restart: no quorum; "+report.Next)
	return report.Next
}

func TestHintsAreCompletedForTheRun(t *testing.T) {
	for _, c := range []struct {
		common   step.Common
		variable string
		advised  remedy.Command
		want     string
	}{
		{step.Common{RunKind: "Workflow"}, "", remedy.NetworkSetting, "-p network=NAME"},
		{step.Common{RunKind: "Job"}, "", remedy.NetworkSetting, "ROLLCALL_NETWORK"},
		{step.Common{Operation: operation.Roll}, "", remedy.Roll(), "kubectl rollcall roll"},
		{step.Common{Operation: operation.Roll}, "NO_ROLLBACK", remedy.Roll("a"), "kubectl rollcall roll a --no-rollback"},
		{step.Common{Operation: operation.Resync, AllowPause: true}, "", remedy.Roll(), "kubectl rollcall roll --allow-pause"},
		{step.Common{Operation: operation.Roll, AllowPause: true, Repair: true}, "", remedy.Roll(), "kubectl rollcall roll"},
		{step.Common{Operation: operation.ScaleDown, Wanted: 4}, "ABANDON_DELEGATIONS", remedy.Scale(4), "kubectl rollcall scale 4 --abandon-delegations"},
		{step.Common{Operation: operation.ScaleDown, Wanted: 4}, "ABANDON_DELEGATIONS", remedy.Scale(3), "kubectl rollcall scale 3"},
		{step.Common{Operation: operation.Resync, Names: step.Names{"a"}}, "KEEP_OLD", remedy.Resync("a"), "kubectl rollcall resync a --keep-old"},
		{step.Common{Operation: operation.ScaleUp, Wanted: 5, Repair: true}, "", remedy.RunAgainToResume, "run: kubectl rollcall scale 5"},
		{step.Common{Operation: operation.Unjail, Names: step.Names{"a"}}, "", remedy.RunOperationAgain, "run kubectl rollcall unjail a"},
	} {
		t.Run(c.want, func(t *testing.T) {
			if c.variable != "" {
				t.Setenv("ROLLCALL_"+c.variable, "true")
			}
			require.Equal(t, c.want, completed(t, &step.Session{Common: c.common}, c.advised))
		})
	}
}

func TestOnlyARunThatContinuesARollAdvisesItsNoRollback(t *testing.T) {
	t.Parallel()
	s := &step.Session{Common: step.Common{Operation: operation.Roll, Resume: true}, LockHold: &lock.Hold{}}
	s.Network = &v1alpha1.ValidatorNetwork{}
	s.Network.Status.LastOperation = &v1alpha1.Operation{Type: operation.Roll, Plan: plan.Request{NoRollback: true}.Encode(operation.Roll)}
	require.Equal(t, "kubectl rollcall roll --no-rollback", completed(t, s, remedy.Roll()))
	s.Common.Resume = false
	require.Equal(t, "kubectl rollcall roll", completed(t, s, remedy.Roll()), "the plan is that of an earlier request")
}

func TestARepairNeverHasTheConsentToAPause(t *testing.T) {
	t.Parallel()
	s := &step.Session{}
	s.Common.AllowPause = true
	require.True(t, s.MayPauseChain())
	s.Common.Repair = true
	require.False(t, s.MayPauseChain())
}

func TestALineHasEachHintOnce(t *testing.T) {
	t.Parallel()
	inner := fault.New(fault.TimedOut, "no block").WithAdvice("run: %s", remedy.Roll())
	require.Equal(t, "unproven: no block; run: kubectl rollcall roll", step.ErrorLine(fault.New(fault.TimedOut, "unproven: %w", inner).WithAdvice("run: %s", remedy.Roll())))
	other := fault.New(fault.TimedOut, "unproven: %w", inner).WithAdvice("run: %s", remedy.Roll("a"))
	require.Equal(t, other.Error(), step.ErrorLine(other))
}
