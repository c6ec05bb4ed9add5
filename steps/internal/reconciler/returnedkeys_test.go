package reconciler

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name, Namespace: "test"} }

func requireStopped(t *testing.T, want bool, in *fake.Clientset) {
	t.Helper()
	set, err := in.AppsV1().StatefulSets("test").Get(t.Context(), "alice", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, want, workload.Replicas(set) == 0, "stopped")
	require.Equal(t, want, workload.HasKeyMovedGate(set), "fenced")
}

func readyAfterHealthyCensus(s *step.Session) bool {
	n := s.Network.DeepCopy()
	network.SetReady(n, true, network.ReasonAllSigning, "")
	return meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionReady)
}

func TestAKeyReturnsToItsOwnSecret(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		entry   v1alpha1.RosterEntry
		shared  bool
		report  string
		stopped bool
	}{
		"it has never left":    {entry: v1alpha1.RosterEntry{State: v1alpha1.BondBonded}},
		"a temporary key":      {entry: v1alpha1.RosterEntry{State: v1alpha1.BondElsewhere}},
		"a remote signer":      {entry: v1alpha1.RosterEntry{State: v1alpha1.BondBonded, RemoteSigner: true}, report: "belongs to a remote signer"},
		"another network":      {entry: v1alpha1.RosterEntry{State: v1alpha1.BondElsewhere, RemoteSigner: true}, report: "belongs to another network", stopped: true},
		"a shared StatefulSet": {entry: v1alpha1.RosterEntry{State: v1alpha1.BondElsewhere, RemoteSigner: true}, shared: true, report: "has not stopped"},
		"a run has requested it": {
			entry: v1alpha1.RosterEntry{State: v1alpha1.BondBonded, RemoteSigner: true, Transition: &v1alpha1.Transition{ToKey: steptest.Address(0)}},
		},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Workload.StatefulSet = "alice"
			if !c.shared {
				f.SpanClusters()
				f.Network.Spec.Clusters = nil
			}
			e := network.RosterEntryOf(f.Network, 0)
			e.State, e.RemoteSigner, e.Transition = c.entry.State, c.entry.RemoteSigner, c.entry.Transition
			require.NoError(t, f.Kube.Tracker().Add(&appsv1.StatefulSet{ObjectMeta: named("alice")}))
			s := f.Session(t)
			require.NoError(t, checkReturnedKeys(t.Context(), s, true))
			require.Contains(t, network.KeyReturned(s.Network), c.report)
			require.Equal(t, c.report == "", readyAfterHealthyCensus(s))
			requireStopped(t, c.stopped, f.Kube)
			running := &workload.NodeStates{Layout: s.Layout, ByOrdinal: map[int]workload.NodeState{0: {Pod: &corev1.Pod{}}}}
			require.Equal(t, c.report == "", evictionRefusal(t, s, running, census.Validator{}) == "", "a drain is allowed")

			require.NoError(t, f.Kube.CoreV1().Secrets("test").Delete(t.Context(), s.Layout.SecretName(0), metav1.DeleteOptions{}))
			require.NoError(t, checkReturnedKeys(t.Context(), s, true))
			require.Equal(t, c.report == "", readyAfterHealthyCensus(s), "a partial search clears nothing")
			require.NoError(t, checkReturnedKeys(t.Context(), s, false))
			require.True(t, readyAfterHealthyCensus(s))
		})
	}
}

func TestAKeyReturnsToAnotherMember(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replicas          int32 // in the roster's cluster
		move              *v1alpha1.Transition
		reported, stopped bool
	}{
		"after a move":          {replicas: 1, reported: true, stopped: true},
		"during a move":         {replicas: 1, move: &v1alpha1.Transition{FromCluster: "b", ToCluster: "a"}, reported: true, stopped: true},
		"the destination":       {replicas: 1, move: &v1alpha1.Transition{FromCluster: "a", ToCluster: "b"}},
		"it is the only signer": {reported: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SpanClusters()
			network.RosterEntryOf(f.Network, 0).Transition = c.move
			require.NoError(t, f.Kube.Tracker().Add(&appsv1.StatefulSet{ObjectMeta: named("alice"), Spec: appsv1.StatefulSetSpec{Replicas: &c.replicas}}))
			source := fake.NewSimpleClientset(&appsv1.StatefulSet{ObjectMeta: named("alice")}, f.Validators[0].Secret(named("alice-keys")))
			s := f.Session(t)
			members := map[string]*kube.Clients{}
			stored, err := s.Clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace("test").Get(t.Context(), f.Network.Name, metav1.GetOptions{})
			require.NoError(t, err)
			for member, client := range map[string]*fake.Clientset{"b": source, "c": fake.NewSimpleClientset()} {
				members[member] = &kube.Clients{Namespace: "test", Kube: client, Dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), stored.DeepCopy())}
			}
			s.Clients.Cluster, s.Clients.MemberClusters = "a", func() (map[string]*kube.Clients, error) { return members, nil }
			require.NoError(t, checkReturnedKeys(t.Context(), s, true))
			require.Equal(t, !c.reported, readyAfterHealthyCensus(s))
			requireStopped(t, c.stopped, source)
		})
	}
}

func TestNoEventClaimsTheDesiredStateBesideAReturnedKey(t *testing.T) {
	t.Parallel()
	for want, returned := range map[string]bool{v1alpha1.EventKeyReturned: true, v1alpha1.EventAsWanted: false} {
		steptest.Run(t, want, func(t *testing.T, f *steptest.Fake) {
			network.RosterEntryOf(f.Network, 0).RemoteSigner = returned
			network.SetDrifted(f.Network, true, string(drift.PodMissing), remedy.Text("has no pod"))
			s := f.Session(t)
			require.NoError(t, checkReturnedKeys(t.Context(), s, false))
			found, err := s.TakeCensus(t.Context(), census.Options{DesiredValidators: s.DesiredValidators})
			require.NoError(t, err)
			require.NoError(t, recordDrift(t.Context(), s, found, drift.Report{}, 0))
			var reasons []string
			for _, action := range f.Kube.Actions() {
				if action.Matches("create", "events") {
					reasons = append(reasons, action.(clienttesting.CreateAction).GetObject().(*eventsv1.Event).Reason)
				}
			}
			require.Equal(t, []string{want}, reasons)
		})
	}
}
