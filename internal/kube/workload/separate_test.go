package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// The fake clientset stands for the API server's lists. StatefulSet alice has three replicas.
func TestEachReplicaMustBeOneDescribedNode(t *testing.T) {
	t.Parallel()
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "alice", Namespace: "net", UID: "1"}, Spec: appsv1.StatefulSetSpec{Replicas: new(int32(3))}}
	objects := []runtime.Object{set}
	for i := range 3 {
		owner := metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))
		objects = append(objects, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: roster.PodName("alice", i), Namespace: "net", OwnerReferences: []metav1.OwnerReference{*owner}}})
	}
	node := func(name string, replica int32, validator string) v1alpha1.NodeSpec {
		return v1alpha1.NodeSpec{Name: name, StatefulSet: "alice", Replica: replica, SignsFor: validator}
	}
	list := func(nodes ...v1alpha1.NodeSpec) (*workload.NodeStates, error) {
		return workload.New(&kube.Clients{Kube: fake.NewClientset(objects...), Namespace: "net"}, withNodes(nodes...)).List(t.Context())
	}
	second, third := node("second", 1, "alice"), node("third", 2, "alice")

	u, err := list(third, second, node("fourth", 3, "alice"))
	require.NoError(t, err)
	require.Equal(t, roster.Ordinals{0}, u.ExpectedValidators())
	pods := map[string]string{}
	for _, o := range u.ExpectedNodes() {
		pods[u.Layout.Name(o)] = u.ByOrdinal[o].Pod.Name
		require.True(t, u.SharesStatefulSet(o))
	}
	require.Equal(t, map[string]string{"alice": "alice-0", "second": "alice-1", "third": "alice-2"}, pods)

	u, err = list(node("bob", 1, ""), node("carol", 2, ""))
	require.NoError(t, err)
	require.Equal(t, "alice-2", u.ByOrdinal[2].Pod.Name)
	require.True(t, u.InSameStatefulSet(0, 2) && u.SharesSetWithValidators(0))
	require.ErrorContains(t, u.Layout.RequireChangeableKey(0), "not in a StatefulSet of its own")

	n := withNodes(v1alpha1.NodeSpec{Name: "alice", StatefulSet: "other"})
	n.Spec.Workload.Followers = []v1alpha1.FollowerSpec{{Name: "sentry", StatefulSet: "alice"}, {Name: "rpc", StatefulSet: "missing"}}
	u, err = workload.New(&kube.Clients{Kube: fake.NewClientset(objects...), Namespace: "net"}, n).List(t.Context())
	require.NoError(t, err, "the pods of followers need no entries")
	require.Equal(t, "alice-0", u.ByOrdinal[u.Layout.Followers()[0]].Pod.Name)
	require.True(t, u.SharesStatefulSet(u.Layout.Followers()[0]))

	for message, nodes := range map[string][]v1alpha1.NodeSpec{
		"would double-sign":                  {{Name: "alice"}},
		"does not describe pod alice-2":      {second},
		"both node third and node other":     {second, third, node("other", 2, "alice")},
		"both validator alice and node bobs": {second, third, node("bobs", 0, "bob")},
		"no such validator":                  {second, node("third", 2, "second")},
		"a validator has the name bob":       {second, node("bob", 2, "alice")},
	} {
		_, err := list(nodes...)
		require.ErrorContains(t, err, message)
	}
}
