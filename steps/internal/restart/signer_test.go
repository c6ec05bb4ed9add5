package restart

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestOnlyAStartedNodeCanLackItsRemoteSigner(t *testing.T) {
	t.Parallel()
	podWith := func(state, lastState corev1.ContainerState) *corev1.Pod {
		return &corev1.Pod{
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "node", State: state, LastTerminationState: lastState}}},
		}
	}
	waiting := func(reason string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
	}
	p := &prover{unprovenNodes: roster.Ordinals{0, 1, 2}, lastPods: map[int]*corev1.Pod{
		0: podWith(waiting("ErrImagePull"), corev1.ContainerState{}),
		1: podWith(waiting("CrashLoopBackOff"), corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}),
		2: podWith(corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}, corev1.ContainerState{}),
	}}
	require.Equal(t, roster.Ordinals{1, 2}, p.startedNodes())
}
