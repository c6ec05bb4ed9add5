package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

func TestAnAutoscalerProvidesANodeIfTheVolumeCanMove(t *testing.T) {
	t.Parallel()
	const zone, host, driver = corev1.LabelTopologyZone, corev1.LabelHostname, "lvm.test/node"
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1.internal", Labels: map[string]string{zone: "a", host: "n1", driver: "n1.internal"}}}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-0", Namespace: "net"}}
	pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
	for name, c := range map[string]struct {
		selects, volumeIn string
		autoscaler, fits  bool
	}{
		"an empty pool":           {"pool", zone, true, true},
		"no autoscaler":           {"pool", zone, false, false},
		"another zone":            {zone, zone, true, false},
		"a missing host":          {host, zone, true, false},
		"a local volume":          {"pool", host, true, false},
		"a driver's local volume": {"pool", driver, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			volume := &corev1.PersistentVolume{Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeBound}}
			volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "net", Name: "data"}
			volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchExpressions: []corev1.NodeSelectorRequirement{{Key: c.volumeIn, Operator: corev1.NodeSelectorOpIn, Values: []string{node.Labels[c.volumeIn]}}},
			}}}}
			clients := &kube.Clients{Kube: fake.NewClientset(node, pod, volume), Namespace: "net"}
			why, err := WhyUnschedulable(t.Context(), clients, pod.Name, node.Name, c.autoscaler, func() (*corev1.PodSpec, error) {
				return &corev1.PodSpec{NodeSelector: map[string]string{c.selects: "b"}}, nil
			})
			require.NoError(t, err)
			require.Equal(t, c.fits, why == "", why)
		})
	}
}
