package reconciler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestWhatIsRepairedNow(t *testing.T) {
	t.Parallel()
	found := []drift.Difference{{Kind: "NotStaked", Subject: "validator-4", Found: "has no stake"}}
	mendable := drift.Report{Differences: found, Repair: &drift.Repair{Operation: "scale-up", Wanted: 5}}
	for name, c := range map[string]struct {
		report     drift.Report
		skip, says string
		ending     Ending // none: it is repaired
	}{
		"no drift":                           {ending: AsWanted, says: "no drift"},
		"drift with a repair":                {report: mendable},
		"drift whose repair has just failed": {report: mendable, skip: mendable.Summary(), ending: Reported, says: "has just failed"},
		"another drift than the failed one":  {report: mendable, skip: "Jailed: validator-1 is jailed"},
		"drift that may not be repaired":     {report: drift.Report{Differences: found, Blocked: remedy.Text("too large")}, ending: Reported, says: "none repaired: too large"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var shown []drift.Difference
			options := Options{Skip: c.skip, Show: func(r drift.Report) error { shown = r.Differences; return nil }}
			s := &step.Session{}
			s.Network = &v1alpha1.ValidatorNetwork{Status: v1alpha1.ValidatorNetworkStatus{Token: 7}}
			o, err := toRepair(s, options, Outcome{Report: c.report}, lock.Standing{Info: lock.Info{Token: 2}})
			require.NoError(t, err)
			require.Equal(t, c.ending, o.Ending)
			require.Contains(t, o.Message, c.says)
			require.Equal(t, c.report.Differences, shown)
			require.Equal(t, c.ending == "", o.token == 7, "a repair is decided upon the highest token that anybody remembers")
		})
	}
}

func TestTwoWhoDecideUponOneTokenAskForOneRun(t *testing.T) {
	t.Parallel()
	schedule, watcher := request("demo", Settings{}, 7, map[string]string{}), request("demo", Settings{ReadyTimeout: time.Minute}, 7, map[string]string{})
	require.Equal(t, schedule.Name, watcher.Name)
	require.NotEqual(t, schedule.Name, request("demo", Settings{}, 8, map[string]string{}).Name)
	require.Empty(t, schedule.Parameters, "the template has its own defaults")
	require.Equal(t, map[string]string{"readyTimeout": "1m0s"}, watcher.Parameters)
}
