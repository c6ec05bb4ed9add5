package cluster

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// MayEvict reports whether the budgets allow the eviction of a pod. Every budget has a numeric
// maxUnavailable, and the policy IfHealthyBudget.
func (c *Cluster) MayEvict(p *corev1.Pod) bool {
	for _, b := range all[*policyv1.PodDisruptionBudget](c, Budgets) {
		covers := labels.SelectorFromSet(b.Spec.Selector.MatchLabels)
		if !covers.Matches(labels.Set(p.Labels)) {
			continue
		}
		unavailable := 0
		for _, set := range c.AllStatefulSets() {
			if covers.Matches(labels.Set(set.Spec.Template.Labels)) {
				unavailable += int(*set.Spec.Replicas)
			}
		}
		for _, d := range all[*appsv1.Deployment](c, Deployments) {
			if covers.Matches(labels.Set(d.Spec.Template.Labels)) {
				unavailable += int(*d.Spec.Replicas)
			}
		}
		for _, other := range c.AllPods() {
			if other != p && other.DeletionTimestamp == nil && podutil.IsPodReady(other) && covers.Matches(labels.Set(other.Labels)) {
				unavailable--
			}
		}
		if unavailable > b.Spec.MaxUnavailable.IntValue() {
			return false
		}
	}
	return true
}

// Evict deletes a pod, whatever the budgets allow.
func (c *Cluster) Evict(p *corev1.Pod) {
	if err := c.DeletePod(p.Name, metav1.DeleteOptions{}); err != nil {
		c.Fail(err)
	}
}
