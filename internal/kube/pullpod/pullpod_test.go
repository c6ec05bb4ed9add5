package pullpod

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestProgress(t *testing.T) {
	t.Parallel()
	waiting := func(reason string) corev1.ContainerStatus {
		return corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}}
	}
	unstartable := corev1.ContainerStatus{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "StartError"}}}
	for name, c := range map[string]struct {
		statuses       []corev1.ContainerStatus
		pulled, failed bool
	}{
		"no kubelet has reported":     {},
		"the pull is in progress":     {statuses: []corev1.ContainerStatus{unstartable, waiting("ContainerCreating")}},
		"the command does not exist":  {statuses: []corev1.ContainerStatus{unstartable}, pulled: true},
		"the image's user is root":    {statuses: []corev1.ContainerStatus{waiting("CreateContainerConfigError")}, pulled: true},
		"the second image is missing": {statuses: []corev1.ContainerStatus{unstartable, waiting("ErrImagePull")}, failed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pulled, trouble := Progress(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: c.statuses}})
			require.Equal(t, c.pulled, pulled)
			require.Equal(t, c.failed, trouble.Text != "", trouble.Text)
		})
	}
}
