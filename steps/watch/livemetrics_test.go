package watch

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
	fake "github.com/rollcall-dev/rollcall/test/verdicttest"
)

// leaderWith returns the metrics of a leader whose sampler has a sample, which may be nil.
func leaderWith(s *sample) *metrics {
	m := newMetrics()
	if s != nil {
		m.live.current = s.toMetrics
	}
	m.setLeader(true)
	return m
}

func sampleOf(scene fake.Scenario) *sample { return newSample(scene.Build(time.Now())) }

func TestAHaltDuringARunIsInTheMetrics(t *testing.T) {
	t.Parallel()
	m := leaderWith(sampleOf(fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing, fake.Stopped, fake.Stopped}, Halted: true}))
	m.observe(reconcileResult{Outcome: reconciler.Outcome{Ending: reconciler.RunInProgress}}, time.Second)
	require.Subset(t, scrape(t, m), map[string]float64{
		"rollcall_chain_halted": 1, "rollcall_consensus_faults_tolerated": 0, "rollcall_consensus_power live": 0, "rollcall_consensus_power total": 400,
	})
}

func TestTheMetricsPresentTheVerdict(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		n, c := fake.RandomScenario(seed).Build(time.Now())
		v := network.EvaluateHealth(n, c, verdict.Options{})
		values := scrape(t, leaderWith(newSample(n, c)))

		want := map[string]float64{
			"rollcall_chain_halted":               boolValue(v.State == verdict.Halted),
			"rollcall_chain_height":               float64(v.Height),
			"rollcall_consensus_faults_tolerated": float64(v.TolerableFailures),
			"rollcall_consensus_power live":       float64(v.Power.Live),
			"rollcall_validators_wanted":          float64(v.DesiredCount),
			"rollcall_validators expected":        float64(v.ExpectedSignerCount()),
			"rollcall_validators signing":         float64(v.Count(verdict.Signing)),
			"rollcall_validators jailed":          0,
		}
		for _, state := range verdict.States {
			want[fmt.Sprint("rollcall_verdict ", state)] = boolValue(state == v.State)
		}
		for _, validator := range v.Validators {
			signing := "rollcall_validator_signing " + validator.Name
			if validator.SigningState == verdict.NotRequired || !validator.Stake.IsStaked() {
				require.NotContains(t, values, signing, "seed %d", seed)
			} else {
				want[signing] = boolValue(validator.IsSigning())
			}
			if validator.IsJailed() {
				want["rollcall_validators jailed"]++
				want["rollcall_validator_jailed "+validator.Name] = 1
			}
		}
		require.Subset(t, values, want, "seed %d", seed)
	}
}

func TestAnUnknownStateIsNoAllClear(t *testing.T) {
	t.Parallel()
	n, c := fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing}}.Build(time.Now())
	c.SetHistory(nil)
	for name, s := range map[string]*sample{"no sample": nil, "no commits": newSample(n, c)} {
		values := scrape(t, leaderWith(s))
		require.Subset(t, values, map[string]float64{"rollcall_verdict Unknown": 1, "rollcall_verdict Healthy": 0}, name)
		for _, series := range []string{"rollcall_chain_halted", "rollcall_consensus_faults_tolerated", "rollcall_validator_signing validator-0", "rollcall_key_returned"} {
			require.NotContains(t, values, series, name)
		}
	}
}

func TestAChainWhoseNodesDoNotRespondCountsAsHalted(t *testing.T) {
	t.Parallel()
	values := scrape(t, leaderWith(newSample(&v1alpha1.ValidatorNetwork{}, nil)))
	require.Subset(t, values, map[string]float64{"rollcall_chain_halted": 1, "rollcall_verdict Unknown": 1})
	require.NotContains(t, values, "rollcall_validators jailed")
}

func TestTheWatcherExportsTheStatus(t *testing.T) {
	t.Parallel()
	const runStart = "rollcall_run_start_timestamp_seconds net"
	start, end := metav1.Unix(1000, 0), metav1.Unix(1030, 0)
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "net"}}
	n.Status.Conditions = []metav1.Condition{
		{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionTrue, Reason: "TimedOut"},
		{Type: v1alpha1.ConditionDrifted, Status: metav1.ConditionFalse, Reason: "AsWanted"},
	}
	n.Status.LastOperation = &v1alpha1.Operation{Type: "roll", Phase: v1alpha1.OperationFailed, StartedAt: &start, FinishedAt: &end}
	want := map[string]float64{
		"rollcall_condition TimedOut Stalled": 1, "rollcall_condition AsWanted Drifted": 0, runStart: 0, "rollcall_last_run_duration_seconds roll Failed": 30,
	}
	require.Subset(t, scrape(t, leaderWith(newSample(n, nil))), want)

	withoutSample := leaderWith(nil)
	withoutSample.live.lastRead = func() *v1alpha1.ValidatorNetwork { return n }
	require.Subset(t, scrape(t, withoutSample), want, "a missing Secret prevents a census")

	n.Status.LockHolder = "alice: roll"
	require.Subset(t, scrape(t, leaderWith(newSample(n, nil))), map[string]float64{runStart: 1000})
}

func TestARunIsASignOfLife(t *testing.T) {
	t.Parallel()
	const lastLook = "rollcall_watch_last_look_timestamp_seconds"
	m := newMetrics()
	m.observe(reconcileResult{Outcome: reconciler.Outcome{Ending: reconciler.RunInProgress}}, time.Second)
	require.Positive(t, scrape(t, m)[lastLook], "the run of another process")

	m = newMetrics()
	s := sampleOf(fake.Scenario{Roles: []fake.Role{fake.Signing}})
	s.network.Status.LockHolder = ""
	m.onSample(s)
	require.Zero(t, scrape(t, m)[lastLook], "without a run, a sample does not replace a reconciliation")
	s.network.Status.LockHolder = "watch: roll"
	m.onSample(s)
	require.Positive(t, scrape(t, m)[lastLook], "a reconciliation waits for its own repair")
}
