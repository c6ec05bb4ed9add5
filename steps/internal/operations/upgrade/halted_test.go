package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhichNodePassesAHaltHeight(t *testing.T) {
	t.Parallel()
	const height = 1000
	for name, c := range map[string]struct {
		noPod, configured, want bool
		stored, executed        int64
	}{
		"no pod":                        {noPod: true},
		"below it, with the setting":    {configured: true, stored: height - 1, executed: height - 1},
		"below it, without the setting": {stored: height - 1, executed: height - 1, want: true},
		"halted by the setting":         {configured: true, stored: height, executed: height - 1},
		"halted by other means":         {stored: height, executed: height - 1},
		"past it despite the setting":   {configured: true, stored: height, executed: height, want: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			entry, v := plan.HaltHeightUpgradeSpec(height, "chain:v2"), f.Validators[0]
			v.StuckAtHeight = c.stored
			if c.configured {
				v.Pod.Spec.Containers[0].Env = []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: "1000"}}
			}
			if c.noPod {
				v.Pod = nil
			}
			facts, err := Observe(t.Context(), sessionWithPlan(t, f, chain.Upgrade{}))
			require.NoError(t, err)
			planner := haltheight.Source{UpgradePlanReporter: fakeUpgrader{}, Nodes: fakeWitness{height: c.executed}, Entries: []v1alpha1.UpgradeSpec{entry}}
			facts.planSource = planner
			got, err := facts.executesUpgradeBlock(t.Context(), planner, 0, chain.Upgrade{Name: entry.Name, Height: height}, height)
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}
