package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func withNodes(nodes ...v1alpha1.NodeSpec) *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{}
	n.Namespace, n.Spec.Keys.Secret = "net", "{pod}-keys"
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "validator", Names: []string{"alice", "bob", "carol"}, Nodes: nodes}
	return n
}

func TestEntriesReplaceTheTemplates(t *testing.T) {
	t.Parallel()
	o := roster.LayoutOf(withNodes(v1alpha1.NodeSpec{Name: "alice", StatefulSet: "legacy", Secret: "imported"}, v1alpha1.NodeSpec{Name: "bob", Selector: "app=bob"}))
	require.Equal(t, []string{"legacy", "carol"}, o.StatefulSets())
	require.Equal(t, []string{"imported", "bob-keys", "carol-0-keys"}, []string{o.SecretName(0), o.SecretName(1), o.SecretName(2)})
	require.NoError(t, o.RequireRestartable(0))
	require.Equal(t, fault.Refused, fault.CodeOf(o.RequireRestartable(1)))
}

// The fake clientset stands for the API server's lists.
func TestASelectorFindsTheValidatorsPod(t *testing.T) {
	t.Parallel()
	pod := func(name string, edit ...func(*corev1.Pod)) runtime.Object {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "net", Labels: map[string]string{"app": "bob", "role": "validator"}}}
		for _, e := range edit {
			e(p)
		}
		return p
	}
	terminating := func(p *corev1.Pod) { p.DeletionTimestamp = new(metav1.Now()) }
	evicted := func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed }
	for name, c := range map[string]struct {
		pods    []runtime.Object
		alice   string // her selector
		want    string
		code    fault.Code
		message string
	}{
		"one pod":                          {pods: []runtime.Object{pod("bob-1")}, want: "bob-1"},
		"no pod":                           {},
		"a finished pod is ignored":        {pods: []runtime.Object{pod("bob-1", evicted), pod("bob-2")}, want: "bob-2"},
		"a terminating pod counts":         {pods: []runtime.Object{pod("bob-1", terminating)}, want: "bob-1"},
		"its successor replaces it":        {pods: []runtime.Object{pod("bob-1", terminating), pod("bob-2")}, want: "bob-2"},
		"two pods are refused":             {pods: []runtime.Object{pod("bob-1"), pod("bob-2")}, code: fault.Refused, message: "matches pods bob-1 and bob-2"},
		"one pod is not two validators":    {pods: []runtime.Object{pod("bob-1")}, alice: "role=validator", code: fault.Config, message: "both validator alice and validator bob"},
		"an invalid selector is explained": {alice: "app: alice", code: fault.Config, message: "not a label selector"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := withNodes(v1alpha1.NodeSpec{Name: "alice", Selector: c.alice}, v1alpha1.NodeSpec{Name: "bob", Selector: "app=bob"})
			u, err := workload.New(&kube.Clients{Kube: fake.NewClientset(c.pods...), Namespace: "net"}, n).List(t.Context())
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			switch {
			case err != nil:
				require.ErrorContains(t, err, c.message)
			case c.want == "":
				require.Equal(t, workload.NodeState{NoPodReason: "no pod matches the selector app=bob"}, u.ByOrdinal[1])
			default:
				require.Equal(t, c.want, u.ByOrdinal[1].Pod.Name)
				require.Equal(t, c.want, u.Layout.PodName(1))
				require.Equal(t, "bob-keys", u.Layout.SecretName(1), "names do not follow the pod")
			}
		})
	}
}

func TestAMemberClusterWithoutWorkloadsReportsNoMissingPods(t *testing.T) {
	t.Parallel()
	n := withNodes(v1alpha1.NodeSpec{Name: "bob", Selector: "app=bob"})
	n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 1, JoinedHeight: 1}}
	list := func(objects ...runtime.Object) error {
		_, err := workload.New(&kube.Clients{Kube: fake.NewClientset(objects...), Namespace: "net"}, n).List(t.Context())
		return err
	}
	require.NoError(t, list(), "in a single cluster, the pods are missing")

	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"east", "west", "north"}}
	require.Equal(t, fault.Config, fault.CodeOf(list()))
	require.NoError(t, list(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "bob-1", Namespace: "net", Labels: map[string]string{"app": "bob"}}}))
}
