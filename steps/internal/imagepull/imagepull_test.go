package imagepull

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// The API server is a fake, and its reactor stands for the kubelets.
func TestTheImageOfAnUpgradeIsPulledWithoutTheLock(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]fault.Code{"RunContainerError": fault.OK, "ErrImagePull": fault.Config} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			client := fake.NewClientset(&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "net", Name: "validator"}})
			var pulled []string
			client.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				pod := a.(clienttesting.CreateAction).GetObject().(*corev1.Pod)
				pulled = append(pulled, pod.Spec.Containers[0].Image+" on "+pod.Spec.NodeName)
				require.Subset(t, pod.Labels, map[string]string{"app.kubernetes.io/name": "rollcall", "team": "a"})
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: "not found"}}}}
				pod.Namespace = "net"
				return true, pod, client.Tracker().Create(a.GetResource(), pod, pod.Namespace)
			})
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload.StatefulSet = "validator"
			u := &workload.Units{Order: roster.OrderOf(n), Each: map[int]workload.Unit{}}
			for o, node := range []string{"a", "a", "b"} { // no pod is ready, as on a halted chain
				u.Each[o] = workload.Unit{Asked: true, Image: "chain:v1", Images: []string{"chain:v1"}, Pod: &corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Name: u.Order.Pod(o)}, Spec: corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Image: "chain:v1"}}},
				}}
			}
			s := &step.Session{Log: slog.New(slog.DiscardHandler), Now: time.Now, Taker: census.Taker{Network: n, Order: u.Order, Clients: &kube.Clients{Kube: client, Namespace: "net"}}}
			s.Common.HelperPods = `{"labels": {"team": "a"}}`

			err := BeforeHalt(t.Context(), s, u, u.Asked(), "chain:v2", time.Minute)
			require.Equal(t, want, fault.CodeOf(err), err)
			require.Equal(t, []string{"chain:v2 on a", "chain:v2 on b"}, pulled)
			left, err := client.CoreV1().Pods("net").List(t.Context(), metav1.ListOptions{})
			require.NoError(t, err)
			require.Empty(t, left.Items)
		})
	}
}
