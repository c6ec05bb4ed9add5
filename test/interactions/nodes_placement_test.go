//go:build e2e && nodes

package interactions

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// startOnNodes starts a network that is deleted when the test ends. The volume of validator i,
// and so its pod, is on the node placement[i]. The scheduler places the other validators.
func startOnNodes(t *testing.T, o options, placement ...string) *network {
	t.Helper()
	require.NotEmpty(t, workers(t), "worker nodes: NODES=4 starts a cluster that has them")
	n := newNetwork(t, o, t.TempDir())
	t.Cleanup(func() {
		if t.Failed() {
			n.logState(t)
			t.Log(n.kubectl(t, "get", "nodes,pods", "-o", "wide"))
		}
		n.delete(t)
	})
	if len(placement) > 0 {
		n.createClaims(t, placement)
	}
	n.start(t)
	return n
}

// createClaims creates the claims that the StatefulSets will adopt, with the annotation by which
// the scheduler would choose their nodes.
func (n *network) createClaims(t *testing.T, placement []string) {
	t.Helper()
	var set appsv1.StatefulSet
	for _, o := range n.manifest(t) {
		switch o.GetKind() {
		case "Namespace":
			n.apply(t, []*unstructured.Unstructured{o})
		case "StatefulSet":
			require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &set))
		}
	}
	template := set.Spec.VolumeClaimTemplates[0]
	for ordinal, node := range placement {
		_, err := n.kube.CoreV1().PersistentVolumeClaims(n.namespace).Create(t.Context(), &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{
				Name: template.Name + "-" + n.podName(ordinal), Labels: template.Labels,
				Annotations: map[string]string{"volume.kubernetes.io/selected-node": node},
			},
			Spec: template.Spec,
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
}
