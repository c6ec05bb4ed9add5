package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestALostNodeShowsInThePodsConditions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ready, containers corev1.ConditionStatus
		reason            string
		lost              bool
	}{
		"the pod is ready":                        {ready: "True", containers: "True"},
		"its probe fails":                         {ready: "False", containers: "False", reason: "ContainersNotReady"},
		"a readiness gate is closed":              {ready: "False", containers: "True", reason: "ReadinessGatesNotReady"},
		"the controller has marked it as unready": {ready: "False", containers: "True", lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.lost, workload.IsKubernetesNodeLost(&corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
				{Type: corev1.PodReady, Status: c.ready, Reason: c.reason}, {Type: corev1.ContainersReady, Status: c.containers},
			}}}))
		})
	}
	require.False(t, workload.IsKubernetesNodeLost(nil))
}
