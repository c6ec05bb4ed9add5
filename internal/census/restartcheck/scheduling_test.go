package restartcheck

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
)

// Two clusters can each have a Kubernetes node of that name.
func TestTheAdviceToUncordonNamesTheClusterOfThePod(t *testing.T) {
	t.Parallel()
	checker, client := checkerOf(t, visibleHome, visibleHome)
	checker.Clients.Cluster = "west"
	state := checker.NodeStates.ByOrdinal[0]
	state.Cluster, state.Pod.Name = "west", "v-0"
	checker.NodeStates.ByOrdinal[0] = state
	cordoned := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}, Spec: corev1.NodeSpec{Unschedulable: true}}
	require.NoError(t, client.Tracker().Add(cordoned))
	require.NoError(t, client.Tracker().Add(&corev1.Pod{ObjectMeta: state.Pod.ObjectMeta, Spec: corev1.PodSpec{NodeName: "worker"}}))

	result, err := checker.Check(t.Context(), diag.Scheduling, Restart{Ordinal: 0, Revision: "old"})

	require.NoError(t, err)
	require.Equal(t, diag.Failed, result.Severity)
	require.Regexp(t, `kubectl .*--context west`, result.Advice.String())
}
