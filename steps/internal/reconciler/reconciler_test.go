package reconciler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhatIsRepairedNow(t *testing.T) {
	t.Parallel()
	found := []diag.Finding{{Reason: "NotStaked", Subjects: []string{"validator-4"}, Message: "has no stake"}}
	mendable := drift.Report{Differences: found, Repair: &drift.Repair{Operation: "scale-up", DesiredCount: 5}}
	for name, c := range map[string]struct {
		report     drift.Report
		skip, says string
		ending     Ending // none: it is repaired
	}{
		"no drift":                           {ending: InDesiredState, says: "no drift"},
		"drift with a repair":                {report: mendable},
		"drift whose repair has just failed": {report: mendable, skip: mendable.Summary(), ending: DriftReported, says: "has just failed"},
		"another drift than the failed one":  {report: mendable, skip: "Jailed: validator-1 is jailed"},
		"drift that may not be repaired":     {report: drift.Report{Differences: found, BlockedReason: remedy.Text("too large")}, ending: DriftReported, says: "none repaired: too large"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var shown []diag.Finding
			options := Options{Skip: c.skip, Show: func(r drift.Report) error { shown = r.Differences; return nil }}
			s := &step.Session{}
			s.Network = &v1alpha1.ValidatorNetwork{Status: v1alpha1.ValidatorNetworkStatus{Token: 7}}
			o, err := decideRepair(s, options, Outcome{Report: c.report}, lock.HolderState{Info: lock.Info{Token: 2}})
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
	schedule, watcher := repairRequest("demo", Settings{}, 7, map[string]string{}), repairRequest("demo", Settings{ReadyTimeout: time.Minute}, 7, map[string]string{})
	require.Equal(t, schedule.Name, watcher.Name)
	require.NotEqual(t, schedule.Name, repairRequest("demo", Settings{}, 8, map[string]string{}).Name)
	require.Empty(t, schedule.Parameters, "the template has its own defaults")
	require.Equal(t, map[string]string{"readyTimeout": "1m0s"}, watcher.Parameters)
}

func ignoreReport(drift.Report) error { return nil }

// unlockedSession returns a session for a whole reconciliation, which reads the workloads from the fake API server.
func unlockedSession(t *testing.T, f *steptest.Fake) *step.Session {
	t.Helper()
	labels := map[string]string{"app": "validator"}
	set := &appsv1.StatefulSet{ObjectMeta: named("validator")}
	set.Spec = appsv1.StatefulSetSpec{Replicas: new(int32(len(f.Validators))), Selector: &metav1.LabelSelector{MatchLabels: labels}}
	set.Spec.Template.Spec = f.Validators[0].Pod.Spec
	set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	require.NoError(t, f.Kube.Tracker().Add(set))
	for _, v := range f.Validators {
		v.Pod.Namespace, v.Pod.Labels = set.Namespace, labels
		v.Pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
		require.NoError(t, f.Kube.Tracker().Add(v.Pod))
	}
	run := f.Session(t)
	// A release needs resource versions, which the fake API server lacks.
	require.NoError(t, run.Clients.Dynamic.Resource(v1alpha1.LockResource).Namespace(set.Namespace).Delete(t.Context(), f.Network.Name, metav1.DeleteOptions{}))
	fakes := &step.Substitutes{Clients: run.Clients, Adapter: func(*v1alpha1.ValidatorNetwork, []chain.Endpoint) (chain.Adapter, error) { return run.Adapter, nil }}
	s := fakes.Open("reconcile", run.Common, nil, run.Log)
	s.Store, s.EndpointOverride, s.Out = run.Store, run.EndpointOverride, run.Out
	return s
}

func TestAReturnedKeyIsReportedEvenWithoutDrift(t *testing.T) {
	t.Parallel()
	for want, returned := range map[Ending]bool{InDesiredState: false, DriftReported: true} {
		steptest.Run(t, string(want), func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Validators, f.Network.Spec.Drift.Policy = 5, v1alpha1.DriftReport
			network.RosterEntryOf(f.Network, 0).RemoteSigner = returned
			s := unlockedSession(t, f)
			o, err := ReconcileOnce(t.Context(), s, Options{Show: ignoreReport}, nil)
			require.NoError(t, err)
			require.Empty(t, o.Report.Differences)
			require.Equal(t, want, o.Ending)
			require.Equal(t, returned, o.Message == network.KeyReturned(s.Network), o.Message)
		})
	}
}

func TestScaledAwayMembersAreRestoredWhenNoNodeResponds(t *testing.T) {
	t.Parallel()
	silence := fault.New(fault.Transient, "%w", census.ErrNoConsensusData)
	for name, c := range map[string]struct {
		cause   error
		pods    int
		repairs bool
	}{
		"too few pods for a quorum": {silence, 2, true},
		"no pod is missing":         {silence, 5, false},
		"a configuration error":     {fault.New(fault.Config, "%w", census.ErrNoConsensusData), 2, false},
		"another failure":           {fault.New(fault.Transient, "the API server does not respond"), 2, false},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Validators, f.Validators = 5, f.Validators[:c.pods]
			options := Options{Settings: Settings{Budget: 4}, Show: ignoreReport}
			o, err := handleUnreachableChain(t.Context(), f.Session(t), options, Outcome{}, lock.HolderState{}, c.cause)
			if !c.repairs {
				require.ErrorIs(t, err, c.cause)
				require.Nil(t, o.Report.Repair)
				return
			}
			require.NoError(t, err)
			require.Equal(t, &drift.Repair{Operation: operation.ScaleUp, DesiredCount: 5, Changes: 3}, o.Report.Repair)
		})
	}
}

func TestACountThatMatchesTheChainChangesTheMembers(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a person has started and staked a fifth validator", func(t *testing.T, f *steptest.Fake) {
		f.Network.Spec.Wanted, f.Network.Spec.Drift.Policy = 5, v1alpha1.DriftReport
		f.Network.Status.Wanted, f.Network.Status.Members = 4, []string{"validator-0", "validator-1", "validator-2", "validator-3"}
		s := unlockedSession(t, f)
		o, err := ReconcileOnce(t.Context(), s, Options{Show: ignoreReport}, nil)
		require.NoError(t, err)
		require.Empty(t, o.Report.Differences)
		require.Contains(t, s.Network.Status.Members, "validator-4", "otherwise a later withdrawal would look like a new validator")
	})
}
