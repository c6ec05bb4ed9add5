package live

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Suspects returns the pods that are not ready, or whose nodes do not work although they are ready.
func Suspects(c *census.Census) (pods []*corev1.Pod) {
	for _, v := range c.Nodes() {
		if v.Pod == nil {
			continue
		}
		health := c.Health(v)
		queried := v.Node != nil || v.NodeErr != nil
		notServing := queried && !c.Serves(v)
		down := health.State == census.Down && NeedsAttention(health)
		if !workload.Ready(v.Pod) || notServing || down {
			pods = append(pods, v.Pod)
		}
	}
	return pods
}
