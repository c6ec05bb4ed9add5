package schedule

import (
	"maps"

	corev1 "k8s.io/api/core/v1"
)

// AutoscalerAnnotation with the value "true" on a ValidatorNetwork states that the cluster creates a
// Kubernetes node for a pending pod. No API reports which nodes an autoscaler could create.
const AutoscalerAnnotation = "rollcall.dev/node-autoscaler"

// provisioned returns the node that an autoscaler would create for a pod: a node in the topology of
// the current node, unless the pod selects other labels. It lacks the labels that identify the current
// node, so a local volume does not match it.
func provisioned(p *corev1.Pod, current *corev1.Node) *corev1.Node {
	n := &corev1.Node{}
	n.Name, n.Labels = current.Name+"-successor", map[string]string{}
	for key, value := range current.Labels {
		if value != current.Name && value != current.Labels[corev1.LabelHostname] {
			n.Labels[key] = value
		}
	}
	maps.Copy(n.Labels, p.Spec.NodeSelector)
	return n
}
