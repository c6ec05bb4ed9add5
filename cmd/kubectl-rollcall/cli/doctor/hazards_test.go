package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestOnlyAHazardThatIsCertainToBlockFailsTheCheck(t *testing.T) {
	t.Parallel()
	n, set := &v1alpha1.ValidatorNetwork{}, &appsv1.StatefulSet{}
	n.Spec.Workload.StatefulSet, set.Name, set.Spec.Replicas = "val", "val", new(int32(4))
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "node", Args: []string{"--consensus.double_sign_check_height=10"}}}
	x := &examination{
		session: &step.Session{Now: time.Now, Collector: census.Collector{Clients: &kube.Clients{Kube: fake.NewClientset()}}}, network: n,
		workloads: &workload.NodeStates{Layout: roster.LayoutOf(n), SharedStatefulSet: set, ByOrdinal: map[int]workload.NodeState{0: {ExpectsPod: true}}},
	}
	x.checkHazards(t.Context())
	results := map[string]Result{}
	for _, c := range x.checks {
		results[c.Name] = c.Result
	}
	require.Equal(t, map[string]Result{"double_sign_check_height": Failed, "pod management": Warning}, results)
}
