package checkup

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestOnlyAHazardThatIsCertainToBlockFailsTheCheck(t *testing.T) {
	t.Parallel()
	n, set := &v1alpha1.ValidatorNetwork{}, &appsv1.StatefulSet{}
	n.Spec.Workload.StatefulSet, set.Name, set.Spec.Replicas = "val", "val", new(int32(4))
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "node", Args: []string{"--consensus.double_sign_check_height=10"}}}
	var s Snapshot
	s.Clients, s.Network = &kube.Clients{Kube: fake.NewClientset()}, n
	s.NodeStates = &workload.NodeStates{Layout: roster.LayoutOf(n), SharedStatefulSet: set, ByOrdinal: map[int]workload.NodeState{0: {ExpectsPod: true}}}
	severities := map[diag.Check]diag.Severity{}
	for _, f := range s.Run(t.Context(), Settings...) {
		severities[f.Check] = f.Severity
	}
	require.Equal(t, map[diag.Check]diag.Severity{diag.DoubleSignHeight: diag.Failed, diag.PodManagement: diag.Warning}, severities)
}
