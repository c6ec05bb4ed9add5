package gate

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestAnExitCountsOnceBeforeAndAfterTheContainersRestart(t *testing.T) {
	t.Parallel()
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}
	ended := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}
	for name, c := range map[string]struct {
		state, last    corev1.ContainerState
		restarts, want int32
	}{
		"being created": {state: waiting},
		"running":       {state: running},
		"exited":        {state: ended, want: 1},
		"in back-off":   {state: waiting, last: ended, want: 1},
		"restarted":     {state: running, last: ended, restarts: 1, want: 1},
		"exited again":  {state: ended, last: ended, restarts: 1, want: 2},
	} {
		pod := &corev1.Pod{Status: corev1.PodStatus{
			InitContainerStatuses: []corev1.ContainerStatus{{State: ended}},
			ContainerStatuses:     []corev1.ContainerStatus{{State: c.state, LastTerminationState: c.last, RestartCount: c.restarts}},
		}}
		require.Equal(t, c.want, ExitCount(pod), name)
	}
}
