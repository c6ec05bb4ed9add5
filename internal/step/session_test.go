package step_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestNamesAreTypedAsPeopleTypeLists(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"bob,carol", " bob, carol ", "bob carol", "bob,\r\ncarol,", "\ufeffbob,carol"} {
		var n step.Names
		require.NoError(t, n.UnmarshalText([]byte(text)))
		require.Equal(t, step.Names{"bob", "carol"}, n, "%q", text)
	}
}

func TestRunKnowsTheKindsOfRuns(t *testing.T) {
	t.Parallel()
	for kind, api := range map[string]string{"Workflow": "argoproj.io/v1alpha1", "Job": "batch/v1", "Pod": "v1", "": ""} {
		got := (&step.Session{Common: step.Common{RunKind: kind, RunName: "r", RunUID: "u"}}).RunReference()
		require.Equal(t, v1alpha1.RunReference{APIVersion: api, Kind: kind, Name: "r", UID: "u"}, got)
	}
	got := (&step.Session{Common: step.Common{RunKind: "Job", RunAPIVersion: "batch/v2"}}).RunReference()
	require.Equal(t, "batch/v2", got.APIVersion)
}

func TestAStepUnderTheLockNeedsARun(t *testing.T) {
	t.Parallel()
	_, err := (&step.Session{}).NewLock(&v1alpha1.ValidatorNetwork{})
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "ROLLCALL_RUN_UID: is required to work under the lock")
}
