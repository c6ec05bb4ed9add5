package forget

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Only the validator "a" has a StatefulSet and a pod. A scale-up would create those of "b".
func TestEveryClaimOfAValidatorNeedsANodeOfTheNewChain(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		claim  string
		proven roster.Ordinals
		code   fault.Code
		advice string
	}{
		"another application's claim":         {"data-explorer-0", roster.Ordinals{0}, fault.OK, ""},
		"the claim of a removed workload":     {"data-b-node-0", roster.Ordinals{0}, fault.Refused, "break-glass=discard && kubectl delete pvc/data-b-node-0; then"},
		"the claim of a removed replica":      {"data-a-node-1", roster.Ordinals{0}, fault.Refused, "break-glass=discard && kubectl delete pvc/data-a-node-1; then"},
		"a node that does not show the chain": {"data-explorer-0", nil, fault.Transient, "kubectl delete pvc/data-a-node-0 pod/a-node-0; then"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}-node", Names: []string{"a", "b"}}
			claimNamed := func(name string) *corev1.PersistentVolumeClaim {
				return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}}
			}
			listed := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "a-node-0"}}
			pod, source := listed.DeepCopy(), &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-a-node-0"}
			pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: source}}}
			clients := &kube.Clients{Kube: fake.NewClientset(pod, claimNamed(source.ClaimName), claimNamed(scene.claim))}
			s := &step.Session{Collector: census.Collector{Clients: clients, Network: n, Layout: roster.LayoutOf(n)}}
			u := &workload.NodeStates{Layout: s.Layout, ByOrdinal: map[int]workload.NodeState{0: {Pod: listed, Settings: workload.Settings{VolumeClaimNames: []string{"data"}}}}}
			set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: []corev1.PersistentVolumeClaim{*claimNamed("data")}}}

			err := requireClaimsOnNewChain(t.Context(), s, u, []nodeWorkload{{set, 0}}, scene.proven)
			require.Equal(t, scene.code, fault.CodeOf(err), "%v", err)
			if scene.advice != "" {
				require.ErrorContains(t, err, scene.advice)
			}
		})
	}
}
