package checkup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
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
	var s Snapshot
	s.NodeStates = &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: restarted("v-0", 2*time.Hour), 1: restarted("v-1", time.Minute), 2: {}}}
	s.Clients, s.Now = &kube.Clients{Namespace: "net", Kube: fake.NewClientset()}, time.Now()
	found := RecentRestarts(t.Context(), s, nil)
	require.Len(t, found, 1)
	require.Equal(t, diag.ContainerRestarts, found[0].Check)
	require.Equal(t, diag.Warning, found[0].Severity)
	require.Equal(t, "v-1: container node exited 2: panic: nil map", found[0].Text().String())
	require.Equal(t, "kubectl logs v-1 -c node --previous --context test", remedy.Caller{Context: "test"}.Render(found[0].Advice))
	require.Empty(t, RecentRestarts(t.Context(), s, found), "a pod is reported once")
}
