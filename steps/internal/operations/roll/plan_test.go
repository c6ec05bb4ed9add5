package roll

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestOnlyARetryOfTheSameRunKeepsItsPlan(t *testing.T) {
	t.Parallel()
	all := roster.Ordinals{0, 1, 2, 3, 4}
	for name, c := range map[string]struct {
		earlier *plan.RollingRestart
		want    roster.Ordinals
		refusal string
	}{
		"a first attempt":         {want: all},
		"a retry":                 {earlier: &plan.RollingRestart{RunUID: steptest.RunUID, Ordinals: all[3:]}, want: all[3:]},
		"a retry after an edit":   {earlier: &plan.RollingRestart{RunUID: steptest.RunUID, Ordinals: all[3:], DeploysTemplate: true, TemplatesHash: "other"}, refusal: "was changed after this run was planned"},
		"the plan of another run": {earlier: &plan.RollingRestart{RunUID: "other", Ordinals: all[3:], DeploysTemplate: true, TemplatesHash: "other"}, want: all},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			earlier, err := json.Marshal(plan.Plan{RollingRestart: c.earlier})
			require.NoError(t, err)
			f.Network.Status.LastOperation.Plan = string(earlier)
			s := f.Session(t)
			s.Common.Operation = operation.Roll
			result, err := Plan(t.Context(), s, planning.Options{Timeouts: steptest.DefaultTimeouts}, Request{AtOnce: 1})
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			var shown plan.Plan
			require.NoError(t, json.Unmarshal([]byte(result.Outputs["plan"]), &shown))
			require.Equal(t, c.want, shown.RollingRestart.Ordinals)
		})
	}
}
