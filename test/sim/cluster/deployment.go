package cluster

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/controller"
	deploymentutil "k8s.io/kubernetes/pkg/controller/deployment/util"
)

// This file models the Deployment and ReplicaSet controllers for at most one replica. It keeps the rules that
// decide whether pods overlap: Recreate waits only for the pods of other ReplicaSets, and a ReplicaSet does not
// count a terminating pod. A paused Deployment without an active ReplicaSet scales up its newest one. Every claim is ReadWriteOncePod, so a second pod exists but does not start.

const generatedSuffix = "--"

// Slot returns the name that a pod would have in a StatefulSet. The names of a Deployment's pods start with it.
func Slot(pod string) string {
	slot, _, _ := strings.Cut(pod, generatedSuffix)
	return slot
}

// PodsIn returns the pods of a slot, the oldest first.
func (c *Cluster) PodsIn(slot string) []*corev1.Pod {
	return slices.DeleteFunc(c.AllPods(), func(p *corev1.Pod) bool { return Slot(p.Name) != slot })
}

// queueDeployments runs the controllers after a change of a Deployment or of its pod.
func (c *Cluster) queueDeployments(change Change) {
	p, _ := change.New.(*corev1.Pod)
	startsOrStops := change.Resource == Pods && (p == nil || p.DeletionTimestamp != nil || change.Old == nil)
	if len(c.objects[Deployments]) == 0 || !startsOrStops && change.Resource != Deployments {
		return
	}
	c.clock.After(controllerDelay, func() {
		for _, d := range all[*appsv1.Deployment](c, Deployments) {
			if d.Spec.Paused {
				c.syncPaused(d)
			} else {
				c.syncDeployment(d)
			}
			c.updateDeploymentStatus(d)
		}
	})
	c.clock.After(2*controllerDelay, func() {
		for _, set := range all[*appsv1.ReplicaSet](c, ReplicaSets) {
			c.syncReplicaSet(set)
		}
	})
}

func (c *Cluster) syncDeployment(d *appsv1.Deployment) {
	current, waits := newReplicaSet(d), false
	for _, set := range all[*appsv1.ReplicaSet](c, ReplicaSets) {
		switch {
		case !metav1.IsControlledBy(set, d):
		case apiequality.Semantic.DeepEqual(set.Spec.Template, current.Spec.Template):
			current = set
		default:
			waits = waits || len(c.podsOf(set)) > 0
			c.scaleReplicaSet(set, 0)
		}
	}
	if !waits || d.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType {
		c.scaleReplicaSet(current, *d.Spec.Replicas)
	}
}

func (c *Cluster) replicaSetsOf(d *appsv1.Deployment) []*appsv1.ReplicaSet {
	return slices.DeleteFunc(all[*appsv1.ReplicaSet](c, ReplicaSets), func(set *appsv1.ReplicaSet) bool { return !metav1.IsControlledBy(set, d) })
}

func (c *Cluster) syncPaused(d *appsv1.Deployment) {
	sets := c.replicaSetsOf(d)
	if set := deploymentutil.FindActiveOrLatest(deploymentutil.FindNewReplicaSet(d, sets), oldReplicaSets(d, sets)); set != nil {
		c.scaleReplicaSet(set, *d.Spec.Replicas)
	}
}

func oldReplicaSets(d *appsv1.Deployment, sets []*appsv1.ReplicaSet) []*appsv1.ReplicaSet {
	_, old := deploymentutil.FindOldReplicaSets(d, sets)
	return old
}

func (c *Cluster) updateDeploymentStatus(d *appsv1.Deployment) {
	updated := *d
	updated.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation}
	for _, set := range c.replicaSetsOf(d) {
		active := int32(len(controller.FilterActivePods(klog.Background(), c.podsOf(set))))
		updated.Status.Replicas += active
		if deploymentutil.EqualIgnoreHash(&set.Spec.Template, &d.Spec.Template) {
			updated.Status.UpdatedReplicas += active
		}
	}
	if !apiequality.Semantic.DeepEqual(updated.Status, d.Status) {
		c.Put(Deployments, &updated)
	}
}

func newReplicaSet(d *appsv1.Deployment) *appsv1.ReplicaSet {
	template, hash := d.Spec.Template.DeepCopy(), controller.ComputeHash(&d.Spec.Template, nil)
	template.Labels[appsv1.DefaultDeploymentUniqueLabelKey] = hash
	return &appsv1.ReplicaSet{Spec: appsv1.ReplicaSetSpec{Template: *template}, ObjectMeta: metav1.ObjectMeta{
		Name: d.Name + "-" + hash, Labels: template.Labels, OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(d, kinds[Deployments])},
	}}
}

func (c *Cluster) scaleReplicaSet(set *appsv1.ReplicaSet, replicas int32) {
	if scaled := *set; set.Spec.Replicas == nil || *set.Spec.Replicas != replicas {
		scaled.Spec.Replicas = &replicas
		c.Put(ReplicaSets, &scaled)
	}
}

func (c *Cluster) podsOf(set *appsv1.ReplicaSet) []*corev1.Pod {
	return slices.DeleteFunc(c.AllPods(), func(p *corev1.Pod) bool { return !metav1.IsControlledBy(p, set) })
}

func (c *Cluster) syncReplicaSet(set *appsv1.ReplicaSet) {
	active := slices.DeleteFunc(c.podsOf(set), func(p *corev1.Pod) bool { return !controller.IsPodActive(p) })
	switch replicas := int(*set.Spec.Replicas); {
	case len(active) > replicas:
		c.ReplicaSetDeletes(active[0])
		c.Evict(active[0])
	case len(active) < replicas:
		template := set.Spec.Template.DeepCopy()
		p := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
		p.Name = fmt.Sprintf("%s-0%s%04d", metav1.GetControllerOfNoCopy(set).Name, generatedSuffix, c.uids)
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, kinds[ReplicaSets])}
		c.schedule(p)
		c.Put(Pods, p)
	}
}
