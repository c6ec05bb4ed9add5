package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestStatusQuotesAFirstCrash(t *testing.T) {
	t.Parallel()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-1"}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}}}
	c := &census.Census{
		NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(recorded()), ByOrdinal: map[int]workload.NodeState{1: {Pod: pod}}},
		Validators: []census.Validator{{Ordinal: 0}, {Ordinal: 1, Pod: pod}},
	}
	failures := statusView{Network: recorded(), census: c}.readFailures(t.Context(), &workload.Explainer{Clients: &kube.Clients{Kube: fake.NewClientset()}})
	require.Regexp(t, `Failure +pod validator-1, container node exited 1: fake logs\n +Next +fix the cause, then run: kubectl rollcall roll validator-1;`,
		statusText(t, statusView{Network: recorded(), Failures: failures}))
}
