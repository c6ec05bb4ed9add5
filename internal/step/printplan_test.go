package step

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestThePlanOfAnUpgradeIsPrintedAgainOnlyIfItHasChanged(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := (&Session{Out: &out}).ShareStateAcrossSteps()
	for i, c := range []struct {
		height   int64
		warnings []remedy.Advice
		printed  int
	}{{100, nil, 1}, {100, nil, 1}, {120, nil, 2}, {120, []remedy.Advice{remedy.Text("a sentry is left behind")}, 3}, {120, nil, 3}} {
		upgrade := &plan.Upgrade{Upgrade: chain.Upgrade{Name: "v2", Height: c.height}, Warnings: c.warnings}
		require.NoError(t, s.PrintPlan(&plan.Plan{Operation: operation.Upgrade, Height: int64(i), RollingRestart: &plan.RollingRestart{Upgrade: upgrade}}))
		require.Equal(t, c.printed, strings.Count(out.String(), "Plan:"), i)
	}
}
