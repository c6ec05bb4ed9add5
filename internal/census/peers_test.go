package census

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestAPeerThatKeepsAPreviousAddressIsNamedWithTheRemedy(t *testing.T) {
	t.Parallel()
	pod := func(name, ip string) workload.NodeState {
		return workload.NodeState{Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.PodStatus{PodIP: ip}}}
	}
	m := mesh.Mesh{0: {PeerConnections: chain.PeerConnections{ID: "a", Peers: []chain.Peer{{ID: "b", IP: "10.0.0.2"}}}}, 1: {PeerConnections: chain.PeerConnections{ID: "b"}}}
	u := &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: pod("node-0", "10.0.0.1"), 1: pod("node-1", "10.0.0.9")}}
	require.Regexp(t, `duplicate ID.* 10\.0\.0\.2;.*kubectl delete pod node-0$`, ExplainDuplicateNodeID(u, m, 1))
	require.Empty(t, ExplainDuplicateNodeID(u, m, 0))

	u.ByOrdinal[1] = pod("node-1", "10.0.0.2")
	require.Empty(t, ExplainDuplicateNodeID(u, m, 1), "the pod still has that address")
}
