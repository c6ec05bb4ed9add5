package workload

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// IsKubernetesNodeLost reports whether Kubernetes has lost contact with the Kubernetes node of a pod that was ready.
//
// It infers that from the pod's conditions, and so needs no permission to read Nodes. If a Kubernetes node is lost, the
// node lifecycle controller sets only Ready to false, without a reason. A working kubelet also sets ContainersReady to
// false, or states a reason.
func IsKubernetesNodeLost(pod *corev1.Pod) bool {
	ready := ReadyCondition(pod)
	return ready.Status == corev1.ConditionFalse && ready.Reason == "" && condition(pod, corev1.ContainersReady).Status == corev1.ConditionTrue
}

// IsUnschedulable reports whether the scheduler has found no Kubernetes node for a pod.
func IsUnschedulable(pod *corev1.Pod) bool {
	return condition(pod, corev1.PodScheduled).Status == corev1.ConditionFalse
}

// condition returns a condition of a pod; the zero value if the pod is nil or lacks that condition.
func condition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	if pod != nil {
		for _, c := range pod.Status.Conditions {
			if c.Type == kind {
				return c
			}
		}
	}
	return corev1.PodCondition{}
}

// LostNodeAdvice is the safe next step for a pod whose Kubernetes node does not respond.
func LostNodeAdvice(pod *corev1.Pod) remedy.Advice {
	return remedy.New("do not force-delete the pod, which may still sign; bring node %s back, or only if the node is powered off: %s",
		pod.Spec.NodeName, remedy.Kubectl("taint node %s %s=nodeshutdown:NoExecute", pod.Spec.NodeName, corev1.TaintNodeOutOfService))
}
