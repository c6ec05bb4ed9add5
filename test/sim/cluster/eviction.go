package cluster

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// MayEvict reports whether the budgets allow the eviction of a pod. Each limit is a number.
func (c *Cluster) MayEvict(p *corev1.Pod) bool {
	for _, b := range all[*policyv1.PodDisruptionBudget](c, Budgets) {
		covers, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
		policy := b.Spec.UnhealthyPodEvictionPolicy
		if err != nil || !covers.Matches(labels.Set(p.Labels)) || !podutil.IsPodReady(p) && policy != nil && *policy == policyv1.AlwaysAllow {
			continue
		}
		remaining := 0
		for _, other := range c.AllPods() {
			if other != p && other.DeletionTimestamp == nil && podutil.IsPodReady(other) && covers.Matches(labels.Set(other.Labels)) {
				remaining++
			}
		}
		switch {
		case b.Spec.MinAvailable != nil && remaining >= b.Spec.MinAvailable.IntValue():
		case b.Spec.MaxUnavailable != nil && remaining >= c.replicas(covers)-b.Spec.MaxUnavailable.IntValue():
		default:
			return false
		}
	}
	return true
}

// replicas returns how many pods the workloads with matching templates should have.
func (c *Cluster) replicas(covers labels.Selector) (sum int) {
	for _, set := range c.AllStatefulSets() {
		if covers.Matches(labels.Set(set.Spec.Template.Labels)) {
			sum += int(*set.Spec.Replicas)
		}
	}
	for _, d := range all[*appsv1.Deployment](c, Deployments) {
		if covers.Matches(labels.Set(d.Spec.Template.Labels)) {
			sum += int(*d.Spec.Replicas)
		}
	}
	return sum
}

// Evict deletes a pod, whatever the budgets allow.
func (c *Cluster) Evict(p *corev1.Pod) {
	if err := c.DeletePod(p.Name, metav1.DeleteOptions{}); err != nil {
		c.Fail(err)
	}
}
