//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// createClaims creates the claims that the StatefulSets will adopt, with the annotation by which
// the scheduler would choose their nodes. They lack the network's label, which would mark them as claims of an earlier chain.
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
				Name:        template.Name + "-" + n.podName(ordinal),
				Annotations: map[string]string{"volume.kubernetes.io/selected-node": node},
			},
			Spec: template.Spec,
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
}
