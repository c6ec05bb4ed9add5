//go:build sim

package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

func TestRollOutdatedRestartsOnlyWhatHasChanged(t *testing.T) {
	flags := history.Setup{MountedFlags: true, Unguarded: true}
	deploy, first := on(history.RollOutdated, 0).after(time.Minute), on(history.RollOutdated, 0)
	checkLayouts(t, map[string]layoutCase{
		"nothing":                      {scenario(flags, deploy), fault.OK, 0},
		"nothing, beside a failure":    {scenario(flags, action{Kind: history.CrashNode, Validator: 1, N: 600}, deploy), fault.OK, 0},
		"a template":                   {scenario(flags, on(history.EditTemplate, 0), deploy), fault.OK, 5},
		"a template, twice":            {scenario(flags, on(history.EditTemplate, 0), deploy, deploy), fault.OK, 5},
		"a ConfigMap":                  {scenario(flags, first, on(history.EditFlags, 0), deploy), fault.OK, 5},
		"a ConfigMap, twice":           {scenario(flags, first, on(history.EditFlags, 0), deploy, deploy), fault.OK, 5},
		"a ConfigMap that one has":     {scenario(flags, first, on(history.EditFlags, 0), on(history.RollOne, 2), deploy), fault.OK, 5},
		"a template, then a ConfigMap": {scenario(flags, first, on(history.EditTemplate, 0), on(history.RollOne, 2), on(history.EditFlags, 0), deploy), fault.OK, 6},
		"a broken template":            {scenario(flags, on(history.BreakTemplate, 0), deploy), fault.TimedOut, 2},
		"a broken ConfigMap":           {scenario(flags, first, on(history.BreakFlags, 0), deploy), fault.TimedOut, 2},
		"killed before its plan":       {scenario(flags, deploy.killedAfter(2)), fault.Unexpected, 0},
	})
}

// The first command pauses the Deployments, as an adoption would.
func TestADeploymentStagesAChangedTemplate(t *testing.T) {
	pause, deploy := on(history.RollOne, 4), on(history.RollOutdated, 0).after(time.Minute)
	staged := func(actions ...action) history.History {
		return scenario(deployed, slices.Concat([]action{pause, on(history.EditTemplate, 0)}, actions)...)
	}
	cases := map[string]layoutCase{
		"deploy":           {staged(deploy), fault.OK, 1 + 5},
		"deploy twice":     {staged(deploy, on(history.EditTemplate, 0), deploy), fault.OK, 1 + 10},
		"lost pod":         {staged(on(history.DeletePod, 2), deploy), fault.OK, 1 + 1 + 5},
		"rollback":         {scenario(deployed, pause, on(history.BreakTemplate, 0), deploy), fault.TimedOut, 1 + 2},
		"rollback and fix": {scenario(deployed, pause, on(history.BreakTemplate, 0), deploy, on(history.EditTemplate, 0), deploy), fault.OK, 1 + 2 + 5},
		"upgrade":          {staged(on(history.Upgrade, 0)), fault.OK, 1 + 5},
	}
	checkLayouts(t, cases)
	for _, name := range []string{"deploy", "rollback"} {
		t.Run(name+" is killed", func(t *testing.T) {
			whole := cases[name].History
			r, _ := playLayout(t, whole)
			last := len(whole.Actions) - 1
			for effect := 1; effect < min(r.Commands[len(r.Commands)-1].Effects, 25); effect++ {
				killed := whole
				killed.Actions = append(slices.Clone(whole.Actions[:last]), history.Action(action(whole.Actions[last]).killedAfter(effect)))
				playLayout(t, killed)
			}
		})
	}
}
