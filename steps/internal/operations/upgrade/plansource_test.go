package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAHaltHeightThatTheChainHasPassedIsNoAppliedUpgrade(t *testing.T) {
	t.Parallel()
	entry := plan.HaltHeightUpgradeSpec(450, "chain:v2")
	planner := haltheight.Source{UpgradePlanReporter: fakeUpgrader{}, Entries: []v1alpha1.UpgradeSpec{entry}}
	_, err := planner.AppliedUpgrade(t.Context(), steptest.ObserverEndpoint, entry.Name)
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "height 450")

	height, err := planner.AppliedUpgrade(t.Context(), steptest.ObserverEndpoint, "v2")
	require.NoError(t, err, "a plan of x/upgrade has no halt height")
	require.Zero(t, height)
}
