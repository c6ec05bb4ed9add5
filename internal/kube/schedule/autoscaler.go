package schedule

import (
	"maps"

	corev1 "k8s.io/api/core/v1"
)

// AutoscalerAnnotation with the value "true" on a ValidatorNetwork states that the cluster creates a
// Kubernetes node for a pending pod. No API reports which nodes an autoscaler could create.
const AutoscalerAnnotation = "rollcall.dev/node-autoscaler"

// predictAutoscaledNode returns the Kubernetes node that an autoscaler would probably create for a pod. The result has
// the labels of the pod's current Kubernetes node, such as its zone, and those of the pod's nodeSelector. Labels whose
// value is the current Kubernetes node's name or hostname are left out. A local volume selects its Kubernetes node by
// such a label, so the prediction correctly shows that a new node cannot mount the volume.
func predictAutoscaledNode(pod *corev1.Pod, current *corev1.Node) *corev1.Node {
	node := &corev1.Node{}
	node.Name, node.Labels = current.Name+"-successor", map[string]string{}
	for key, value := range current.Labels {
		if value != current.Name && value != current.Labels[corev1.LabelHostname] {
			node.Labels[key] = value
		}
	}
	maps.Copy(node.Labels, pod.Spec.NodeSelector)
	return node
}
