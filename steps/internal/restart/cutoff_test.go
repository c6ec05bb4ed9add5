package restart

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestOnlyAPeerOrANewProcessEndsACutOff(t *testing.T) {
	t.Parallel()
	since := time.Now().Add(-time.Minute)
	for name, c := range map[string]struct {
		mesh          mesh.Mesh
		started, want time.Time
	}{
		"a failed query": {started: since.Add(-time.Second), want: since},
		"a new process":  {started: since.Add(time.Second)},
		"a peer":         {started: since.Add(-time.Second), mesh: mesh.Mesh{0: {PeerConnections: chain.PeerConnections{Peers: []chain.Peer{{ID: "a"}}}}}},
	} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "pod"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}}}
		running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(c.started)}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", State: running}}
		r := redialState{cutOffSince: map[types.UID]time.Time{pod.UID: since}}
		r.recordCutOff(&workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: {Pod: pod, ExpectsPod: true}}}, c.mesh, nil)
		require.Equal(t, c.want, r.cutOffSince[pod.UID], name)
	}
}
