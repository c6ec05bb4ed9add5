package watch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// exported are the names of the metrics that /metrics shows.
func exported(t *testing.T, m *metrics) (names []string) {
	t.Helper()
	families, err := m.registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		names = append(names, f.GetName())
	}
	return names
}

func TestOnlyALeaderThatHasLookedTellsOfTheNetwork(t *testing.T) {
	t.Parallel()
	const faults = "rollcall_consensus_faults_tolerated"
	m := newMetrics()
	require.NotContains(t, exported(t, m), faults, "a standby")
	require.Contains(t, exported(t, m), "rollcall_watch_leader")
	m.lead(true)
	require.NotContains(t, exported(t, m), faults, "a leader that hasn't looked yet")
	m.seen(result{Outcome: reconciler.Outcome{Ending: reconciler.Busy}}, time.Second)
	require.NotContains(t, exported(t, m), faults, "a run was at work")
	m.seen(result{Outcome: reconciler.Outcome{Ending: reconciler.AsWanted, Report: drift.Report{Faults: 1}}}, time.Second)
	require.Contains(t, exported(t, m), faults)
	m.lead(false)
	require.NotContains(t, exported(t, m), faults, "another one leads: what this one knows gets old")
}

func TestADrainThatWaitsIsInTheMetrics(t *testing.T) {
	t.Parallel()
	m := newMetrics()
	since := func(r reconciler.Outcome) int {
		return gaugeAfter(t, m, result{Outcome: r}, "rollcall_drains_wait_timestamp_seconds")
	}
	start := time.Unix(1000, 0)
	require.Zero(t, since(reconciler.Outcome{Ending: reconciler.AsWanted}))
	require.Equal(t, 1000, since(reconciler.Outcome{Ending: reconciler.Busy, Waits: start}), "also while a run is in progress")
	require.Zero(t, since(reconciler.Outcome{Ending: reconciler.AsWanted}))
}

// gaugeAfter returns the value of a gauge after a reconciliation.
func gaugeAfter(t *testing.T, m *metrics, r result, name string) int {
	t.Helper()
	m.seen(r, time.Second)
	families, err := m.registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return int(f.GetMetric()[0].GetGauge().GetValue())
		}
	}
	require.Fail(t, "there is no such metric", name)
	return 0
}

func TestAHaltAndAnUnpreparedUpgradeAreInTheMetrics(t *testing.T) {
	t.Parallel()
	const halted, unprepared = "rollcall_chain_halted", "rollcall_upgrade_unprepared"
	m := newMetrics()
	healthy := reconciler.Outcome{Ending: reconciler.AsWanted, Report: drift.Report{Height: 9}}
	stopped := reconciler.Outcome{Ending: reconciler.Reported, Report: drift.Report{Height: 9, Differences: []drift.Difference{{Kind: drift.Halted}}}}
	require.Equal(t, 1, gaugeAfter(t, m, result{err: census.ErrNoWitness}, halted), "no node has responded since the start")
	require.Zero(t, gaugeAfter(t, m, result{Outcome: healthy}, halted))
	require.Equal(t, 1, gaugeAfter(t, m, result{Outcome: stopped}, halted))
	require.Equal(t, 1, gaugeAfter(t, m, result{Outcome: healthy, unprepared: true}, unprepared))
	require.Zero(t, gaugeAfter(t, m, result{Outcome: healthy}, unprepared))
}
