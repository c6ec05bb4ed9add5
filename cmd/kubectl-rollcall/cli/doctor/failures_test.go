package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestARecentRestartOfAReadyPodIsAWarning(t *testing.T) {
	t.Parallel()
	restarted := func(name string, ago time.Duration) workload.NodeState {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: "node", RestartCount: 1, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
				ExitCode: 2, Message: "panic: nil map", FinishedAt: metav1.NewTime(time.Now().Add(-ago)),
			}},
		}}
		return workload.NodeState{Pod: p}
	}
	x := examination{session: &step.Session{}, workloads: &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: restarted("v-0", 2*time.Hour), 1: restarted("v-1", time.Minute), 2: {}}}}
	x.session.Clients = &kube.Clients{Namespace: "net", Kube: fake.NewClientset()}
	x.network = &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Namespace: "net"}}
	x.checkContainerFailures(t.Context())
	require.Len(t, x.checks, 1)
	c := x.checks[0].For(remedy.Caller{Context: "test"})
	require.Equal(t, "container restarts", c.Name)
	require.Equal(t, Warning, c.Result)
	require.Equal(t, "pod v-1 (restart count 1), container node exited 2: panic: nil map", c.Message)
	require.Equal(t, "kubectl -n net logs v-1 -c node --previous --context test", c.Fix)
	require.Equal(t, c.Fix, (c.Remedies)[0].Line)
}
