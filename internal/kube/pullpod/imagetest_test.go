package pullpod

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestATrialFailsOnlyOnEvidenceAgainstTheImage(t *testing.T) {
	t.Parallel()
	const missing = `runc create failed: unable to start container process: exec: "gaiad": executable file not found in $PATH`
	for name, c := range map[string]struct{ command, reason, message, cause string }{
		"it runs":              {"gaiad", "Completed", "", ""},
		"it needs more memory": {"gaiad", "OOMKilled", "", ""},
		"it needs its home":    {"gaiad", "Error", "open config.toml: no such file or directory", ""},
		"a mounted command":    {"/rollcall/rollcall-node", "StartError", missing, ""},
		"another binary":       {"gaiad", "StartError", missing, "it lacks the node's command gaiad"},
		"another CPU":          {"/bin/gaiad", "Error", "exec /bin/gaiad: exec format error", "it was built for another CPU architecture"},
	} {
		node := corev1.Container{Command: []string{c.command, "start"}, VolumeMounts: []corev1.VolumeMount{{MountPath: "/rollcall"}}}
		pod := NewImageTest(&corev1.Pod{}, &corev1.PodSpec{}, node, "chain:v2")
		require.NotContains(t, pod.Spec.Containers[0].Command, "start", name)
		exit := &corev1.ContainerStateTerminated{Reason: c.reason, Message: c.message}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: pod.Spec.Containers[0].Name, State: corev1.ContainerState{Terminated: exit}}}
		passed, cause := ImageTestResult(pod)
		require.Equal(t, c.cause, cause, name)
		require.Equal(t, c.cause == "", passed, name)
	}
}

func TestAnImageTestThatRanNothingHasNotPassed(t *testing.T) {
	t.Parallel()
	node := corev1.Container{Name: "node", Command: []string{"simd"}}
	validator := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{node}}}
	pod := NewImageTest(validator, &validator.Spec, node, "chain:v2")
	require.EqualValues(t, 65532, *pod.Spec.SecurityContext.RunAsUser, "an image may name its user, or have none")

	waiting := &corev1.ContainerStateWaiting{Reason: "CreateContainerConfigError", Message: "image has non-numeric user"}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: pod.Spec.Containers[0].Name, State: corev1.ContainerState{Waiting: waiting}}}
	passed, cause := ImageTestResult(pod)
	require.False(t, passed)
	require.Contains(t, cause, "non-numeric user")
}
