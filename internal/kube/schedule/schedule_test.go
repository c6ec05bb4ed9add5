package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestWhyANodeRejectsAPod(t *testing.T) {
	t.Parallel()
	tainted := func(effect corev1.TaintEffect) corev1.NodeSpec {
		return corev1.NodeSpec{Taints: []corev1.Taint{{Key: "gpu", Effect: effect}}}
	}
	tolerant := corev1.PodSpec{Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}
	for name, c := range map[string]struct {
		node corev1.NodeSpec
		pod  corev1.PodSpec
		want string
	}{
		"an ordinary node":   {},
		"a cordon":           {node: corev1.NodeSpec{Unschedulable: true}, want: "is cordoned"},
		"a tolerated cordon": {node: corev1.NodeSpec{Unschedulable: true}, pod: tolerant},
		"a taint":            {node: tainted(corev1.TaintEffectNoSchedule), want: "has the taint gpu:NoSchedule"},
		"a tolerated taint":  {node: tainted(corev1.TaintEffectNoExecute), pod: tolerant},
		"a preference":       {node: tainted(corev1.TaintEffectPreferNoSchedule)},
		"another pool":       {pod: corev1.PodSpec{NodeSelector: map[string]string{"pool": "b"}}, want: "does not match the pod's node selector or affinity"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, rejectionReason(&corev1.Pod{Spec: c.pod}, &corev1.Node{Spec: c.node}))
		})
	}
}

func TestWhichChangesConcernTheScheduler(t *testing.T) {
	t.Parallel()
	spec := func(c corev1.Container) corev1.PodSpec { return corev1.PodSpec{Containers: []corev1.Container{c}} }
	before := spec(corev1.Container{Image: "v1"})
	require.True(t, HaveSameConstraints(before, spec(corev1.Container{Image: "v2", Args: []string{"-v"}, Ports: []corev1.ContainerPort{{ContainerPort: 1}}})))
	require.False(t, HaveSameConstraints(before, spec(corev1.Container{Ports: []corev1.ContainerPort{{HostPort: 1}}})))
	require.False(t, HaveSameConstraints(before, spec(corev1.Container{Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{"cpu": resource.MustParse("64")}}})))
}
