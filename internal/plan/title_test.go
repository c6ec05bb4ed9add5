package plan_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestEachOperationHasItsTitleAndItsRetryCommand(t *testing.T) {
	t.Parallel()
	swap := []plan.Change{{Ordinal: 4, Action: "stake"}, {Ordinal: 2, Action: "unstake"}}
	for name, c := range map[string]struct {
		operation    string
		plan         *plan.Plan
		title, retry string
	}{
		"a scale-up":                 {operation.ScaleUp, nil, "scale-up to 4", "scale 4"},
		"a scale-down":               {operation.ScaleDown, nil, "scale-down to 4", "scale 4"},
		"a removal":                  {operation.Remove, &plan.Plan{Changes: swap[1:]}, "remove", "remove validator-2"},
		"a removal without a plan":   {operation.Remove, nil, "remove", ""},
		"a replacement":              {operation.Replace, &plan.Plan{Changes: swap}, "replace", "replace validator-2"},
		"a roll of all":              {operation.Roll, &plan.Plan{DesiredCount: 2, RollingRestart: &plan.RollingRestart{Ordinals: roster.Ordinals{0, 1}}}, "roll", "roll"},
		"a roll of one":              {operation.Roll, &plan.Plan{DesiredCount: 4, RollingRestart: &plan.RollingRestart{Ordinals: roster.Ordinals{1}}}, "roll", "roll validator-1"},
		"a roll before its plan":     {operation.Roll, &plan.Plan{Request: &plan.Request{Names: []string{"validator-3"}}}, "roll", "roll validator-3"},
		"a roll without any record":  {operation.Roll, nil, "roll", ""},
		"an upgrade":                 {operation.Upgrade, &plan.Plan{RollingRestart: &plan.RollingRestart{Upgrade: &plan.Upgrade{Image: "chain:v2"}}}, "upgrade", "upgrade chain:v2"},
		"an upgrade before its plan": {operation.Upgrade, &plan.Plan{Request: &plan.Request{Image: "chain:v2"}}, "upgrade", "upgrade chain:v2"},
		"a rotation":                 {operation.Rotate, &plan.Plan{Changes: []plan.Change{{Ordinal: 1}}}, "rotate", "rotate validator-1"},
		"a handover":                 {operation.Handover, &plan.Plan{Handover: &plan.KeyHandover{Ordinal: 1, MinSigningHeight: 9}}, "handover", "handover validator-1"},
		"a handover to this network": {operation.Handover, &plan.Plan{Handover: &plan.KeyHandover{Ordinal: 1, Side: plan.SideIn, MinSigningHeight: 9}}, "handover", "handover validator-1 --in --floor 9"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			op := &v1alpha1.Operation{Type: c.operation, Validators: 4}
			if c.plan != nil {
				raw, err := json.Marshal(c.plan)
				require.NoError(t, err)
				op.Plan = string(raw)
			}
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload.StatefulSet = "validator"
			require.Equal(t, c.title, plan.Title(op))
			require.Equal(t, c.retry, strings.TrimPrefix(plan.RetryCommand(op, roster.LayoutOf(n)).String(), "kubectl rollcall "))
		})
	}
}
