package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestWhyAPodHasEnded(t *testing.T) {
	t.Parallel()
	ended := func(code int32, message string) *corev1.Pod {
		return &corev1.Pod{Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{
			{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}},
			{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: "Error", Message: message}}},
		}}}
	}
	require.Equal(t, "gaiad is not in this image", terminationMessage(ended(2, "starting\nrollcall-node: gaiad is not in this image\n")))
	require.Equal(t, "Secret a/b is gone", terminationMessage(ended(5, `{"step":"make-genesis","exitCode":5,"message":"Secret a/b is gone"}`)))
	require.Equal(t, "Error", terminationMessage(ended(137, "")))
	require.Empty(t, terminationMessage(ended(0, "done")))
	require.Empty(t, terminationMessage(&corev1.Pod{}))
}
