package watch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// scrape returns the value of each gauge and counter, by its name and its label values.
func scrape(t *testing.T, m *metrics) map[string]float64 {
	t.Helper()
	families, err := m.registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range families {
		for _, metric := range f.GetMetric() {
			name := f.GetName()
			for _, l := range metric.GetLabel() {
				name += " " + l.GetValue()
			}
			values[name] = metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
		}
	}
	return values
}

func TestOnlyALeaderThatHasComparedExportsTheDrift(t *testing.T) {
	t.Parallel()
	const differences = "rollcall_drift_differences Jailed"
	m := newMetrics()
	require.NotContains(t, scrape(t, m), differences, "a standby")
	require.Contains(t, scrape(t, m), "rollcall_watch_leader")
	m.setLeader(true)
	require.NotContains(t, scrape(t, m), differences, "before the first reconciliation")
	m.observe(reconcileResult{Outcome: reconciler.Outcome{Ending: reconciler.RunInProgress}}, time.Second)
	require.NotContains(t, scrape(t, m), differences, "a run was in progress")
	m.observe(reconcileResult{Outcome: reconciler.Outcome{Ending: reconciler.InDesiredState}}, time.Second)
	require.Contains(t, scrape(t, m), differences)
	m.setLeader(false)
	require.NotContains(t, scrape(t, m), differences, "another replica leads")
}

func TestCountersStartAtZero(t *testing.T) {
	t.Parallel()
	require.Subset(t, scrape(t, newMetrics()), map[string]float64{
		"rollcall_watch_repairs_total failed scale-up": 0, "rollcall_watch_repairs_total repaired roll": 0, "rollcall_watch_looks_total error": 0,
	})
}

func TestADrainThatWaitsIsInTheMetrics(t *testing.T) {
	t.Parallel()
	m := newMetrics()
	since := func(r reconciler.Outcome) int {
		return gaugeAfter(t, m, reconcileResult{Outcome: r}, "rollcall_drains_wait_timestamp_seconds")
	}
	start := time.Unix(1000, 0)
	require.Zero(t, since(reconciler.Outcome{Ending: reconciler.InDesiredState}))
	require.Equal(t, 1000, since(reconciler.Outcome{Ending: reconciler.RunInProgress, Waits: start}), "also while a run is in progress")
	require.Zero(t, since(reconciler.Outcome{Ending: reconciler.InDesiredState}))
}

// gaugeAfter returns the value of a gauge after a reconciliation.
func gaugeAfter(t *testing.T, m *metrics, r reconcileResult, name string) int {
	t.Helper()
	m.observe(r, time.Second)
	values := scrape(t, m)
	require.Contains(t, values, name)
	return int(values[name])
}

func TestAnUnpreparedUpgradeAndAReturnedKeyAreInTheMetrics(t *testing.T) {
	t.Parallel()
	const unprepared, returned = "rollcall_upgrade_unprepared", "rollcall_key_returned"
	m := newMetrics()
	busy := reconciler.Outcome{Ending: reconciler.RunInProgress}
	require.Equal(t, 1, gaugeAfter(t, m, reconcileResult{Outcome: busy, upgradeUnprepared: true}, unprepared))
	require.Zero(t, gaugeAfter(t, m, reconcileResult{Outcome: busy}, unprepared))
	require.Equal(t, 1, gaugeAfter(t, m, reconcileResult{err: census.ErrNoConsensusData, keyReturned: true}, returned))
	require.Zero(t, gaugeAfter(t, m, reconcileResult{Outcome: busy}, returned))
}
