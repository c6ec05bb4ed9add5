package live

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Suspects returns the pods that are not ready, and the ready pods whose chain nodes do not work. observed is the current state of the pods
// and the chain.
func Suspects(observed *census.Census) (pods []*corev1.Pod) {
	for _, node := range observed.AllNodes() {
		if node.Pod == nil {
			continue
		}
		health := observed.Health(node)
		queried := node.Node != nil || node.NodeErr != nil
		notServing := queried && !observed.IsReadyAndSynced(node)
		down := health.State == census.Down && health.NeedsAttention()
		if !workload.IsReady(node.Pod) || notServing || down {
			pods = append(pods, node.Pod)
		}
	}
	return pods
}
