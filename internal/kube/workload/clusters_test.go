package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func fakeClusterWith(validator string) *fake.Clientset {
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: validator, Namespace: "net", UID: types.UID(validator)}}
	owner := metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))
	return fake.NewClientset(set, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: validator + "-0", Namespace: "net", OwnerReferences: []metav1.OwnerReference{*owner}}})
}

// twoFakeClusters returns the clients of a process in east, which runs alice, and the cluster west, which runs bob.
func twoFakeClusters() (*kube.Clients, *fake.Clientset, *v1alpha1.ValidatorNetwork) {
	west, n := fakeClusterWith("bob"), &v1alpha1.ValidatorNetwork{}
	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"east", "west", "north"}, Default: "east"}
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice", "bob"}, Nodes: []v1alpha1.NodeSpec{{Name: "bob", Cluster: "west"}}}
	n.Status.Roster = []v1alpha1.RosterEntry{{Name: "alice", Cluster: "east", State: v1alpha1.BondBonded}, {Ordinal: 1, Name: "bob", Cluster: "west", State: v1alpha1.BondBonded}}
	members := func() (map[string]*kube.Clients, error) { return map[string]*kube.Clients{"west": {Kube: west}}, nil }
	return &kube.Clients{Kube: fakeClusterWith("alice"), Namespace: "net", Cluster: "east", MemberClusters: members}, west, n
}

func TestTheRosterDecidesWhereAValidatorRuns(t *testing.T) {
	t.Parallel()
	clients, west, n := twoFakeClusters()
	n.Spec.Workload.Nodes[0].Cluster = "east"
	w := workload.New(clients, n)
	u, err := w.List(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"east", "west"}, []string{kube.ClusterOf(u.ByOrdinal[0].Pod), kube.ClusterOf(u.ByOrdinal[1].Pod)})

	west.ClearActions()
	require.NoError(t, w.DryRunRestart(t.Context(), u.ByOrdinal[1].Pod))
	require.Len(t, west.Actions(), 1)
}

func TestAClusterThatCannotBeReadIsNotEmpty(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		resource string
		failure  error
		code     fault.Code
	}{
		"no response":         {"*", apierrors.NewTimeoutError("lost", 0), fault.Transient},
		"no list of pods":     {"pods", apierrors.NewTimeoutError("lost", 0), fault.Transient},
		"expired credentials": {"*", apierrors.NewUnauthorized("expired"), fault.Config},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clients, west, n := twoFakeClusters()
			west.PrependReactor("list", c.resource, func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, c.failure })
			_, err := workload.New(clients, n).List(t.Context())
			require.ErrorIs(t, err, workload.ErrClusterUnreadable)
			require.ErrorContains(t, err, "cannot read cluster west, where bob may still be signing")
			require.Equal(t, c.code, fault.CodeOf(err))

			u, err := workload.NewAllowingUnreadable(clients, n).List(t.Context())
			require.NoError(t, err)
			require.Equal(t, roster.Ordinals{1}, u.UnreadableNodes())
			require.Equal(t, roster.Ordinals{0}, u.ExpectedNodes())

			n.Spec.Retired = []string{"bob"}
			_, err = workload.New(clients, n).List(t.Context())
			require.ErrorIs(t, err, workload.ErrClusterUnreadable, "bob still has a stake")

			n.Status.Roster[1].State = v1alpha1.BondUnstaking
			u, err = workload.New(clients, n).List(t.Context())
			require.NoError(t, err)
			require.Empty(t, u.UnreadableNodes())
		})
	}
}

func TestAWrongAssignmentOfClustersIsRefused(t *testing.T) {
	t.Parallel()
	for message, edit := range map[string]func(*v1alpha1.ValidatorNetwork){
		"cluster west of validator bob is not in":   func(n *v1alpha1.ValidatorNetwork) { n.Spec.Clusters.Names = []string{"east"} },
		"cluster east of validator alice is not in": func(n *v1alpha1.ValidatorNetwork) { n.Spec.Clusters, n.Spec.Workload.Nodes = nil, nil },
		"validator alice has no cluster":            func(n *v1alpha1.ValidatorNetwork) { n.Spec.Clusters.Default, n.Status.Roster = "", nil },
		"both in a StatefulSet named alice":         func(n *v1alpha1.ValidatorNetwork) { n.Spec.Workload.Nodes[0].StatefulSet = "alice" },
		"template cannot be combined":               func(n *v1alpha1.ValidatorNetwork) { n.Spec.Workload.Template = "alice" },
		"no credentials for member cluster north":   func(n *v1alpha1.ValidatorNetwork) { n.Status.Roster[1].Cluster = "north" },
	} {
		clients, _, n := twoFakeClusters()
		edit(n)
		_, err := workload.New(clients, n).List(t.Context())
		require.ErrorContains(t, err, message)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}
