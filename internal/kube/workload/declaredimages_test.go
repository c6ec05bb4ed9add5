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
)

func TestAListedPodHasTheImageOfItsRevision(t *testing.T) {
	t.Parallel()
	running := func(image string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: image}}}
	}
	old := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: "old", Namespace: "net"},
		Data: runtime.RawExtension{Raw: []byte(`{"spec":{"template":{"spec":{"containers":[{"name":"node","image":"chain:v1"}]}}}}`)}}
	for name, c := range map[string]struct {
		revision, image, want string
		unobserved, edited    bool
		reads                 int
	}{
		"a mirror":                {revision: "new", image: "mirror.test/chain:v2", want: "chain:v2"},
		"a digest in an old pod":  {revision: "old", image: "chain@sha256:11", want: "chain:v1", reads: 1},
		"an unobserved template":  {revision: "old", image: "mirror.test/chain:v1", want: "chain:v1", unobserved: true, reads: 1},
		"a revision that is gone": {revision: "gone", image: "chain:v0", want: "chain:v0", reads: 2},
		"a manual change":         {revision: "new", image: "chain:fix", want: "chain:fix", edited: true},
	} {
		for layout, names := range map[string][]string{"validator": nil, "{name}": {"validator"}} {
			t.Run(name+" in "+layout, func(t *testing.T) {
				t.Parallel()
				labels := map[string]string{appsv1.ControllerRevisionHashLabelKey: c.revision}
				set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "validator", Namespace: "net", UID: "1", Generation: 1}}
				set.Spec.Selector, set.Spec.Template.Spec = &metav1.LabelSelector{MatchLabels: labels}, running("chain:v2")
				set.Status = appsv1.StatefulSetStatus{ObservedGeneration: 1, UpdateRevision: "new"}
				if c.unobserved {
					set.Generation, set.Status.UpdateRevision = 2, "old"
				}
				pod := &corev1.Pod{Spec: running(c.image), ObjectMeta: metav1.ObjectMeta{
					Name: "validator-0", Namespace: "net", Labels: labels,
					OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))},
				}}
				if c.edited {
					pod.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:containers":{"k:{\"name\":\"node\"}":{"f:image":{}}}}}`)}}
				}
				n := &v1alpha1.ValidatorNetwork{}
				n.Spec.Workload.StatefulSet, n.Spec.Workload.Names = layout, names
				client := fake.NewClientset(set, pod, old)
				w := workload.New(&kube.Clients{Kube: client, Namespace: "net"}, n)
				for range 2 {
					u, err := w.List(t.Context())
					require.NoError(t, err)
					require.Equal(t, c.want, workload.NodeContainer(u.ByOrdinal[0].Pod).Image)
				}
				require.Len(t, client.Actions(), 4+c.reads, "each list reads the StatefulSets and the pods")
			})
		}
	}
}
