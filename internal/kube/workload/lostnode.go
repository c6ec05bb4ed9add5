package workload

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// NodeLost reports whether Kubernetes has lost contact with the node of a pod that was ready. It needs no
// permission to read Nodes: the node lifecycle controller clears only the condition Ready, whereas a
// kubelet also clears ContainersReady or states a reason.
func NodeLost(p *corev1.Pod) bool {
	ready := Readiness(p)
	return ready.Status == corev1.ConditionFalse && ready.Reason == "" && condition(p, corev1.ContainersReady).Status == corev1.ConditionTrue
}

// Unscheduled reports whether the scheduler has found no Kubernetes node for a pod.
func Unscheduled(p *corev1.Pod) bool {
	return condition(p, corev1.PodScheduled).Status == corev1.ConditionFalse
}

// condition returns a condition of a pod; the zero value if it or the pod is absent.
func condition(p *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	if p != nil {
		for _, c := range p.Status.Conditions {
			if c.Type == kind {
				return c
			}
		}
	}
	return corev1.PodCondition{}
}

// LostNodeAdvice is the safe next step for a pod whose Kubernetes node does not respond.
func LostNodeAdvice(p *corev1.Pod) remedy.Advice {
	return remedy.New("do not force-delete the pod, which may still sign; bring node %s back, or only if the node is powered off: %s",
		p.Spec.NodeName, remedy.Kubectl("taint node %s %s=nodeshutdown:NoExecute", p.Spec.NodeName, corev1.TaintNodeOutOfService))
}
