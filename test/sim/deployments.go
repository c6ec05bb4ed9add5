package sim

import (
	"encoding/json"
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file has the layouts in which spec.workload.nodes describes each validator's workload.

// applyWorkload applies the manifest of a node's StatefulSet or Deployment.
func (w *world) applyWorkload(v *validator) error {
	set := w.statefulSet(v.index, w.template)
	if !w.Deployments || w.sharesSet(v) {
		return v.cluster.Apply(cluster.StatefulSets, set, gitOps)
	}
	pod, claim := &set.Spec.Template.Spec, &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + v.pod}
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: claim}})
	return v.cluster.Apply(cluster.Deployments, &appsv1.Deployment{ObjectMeta: set.ObjectMeta, Spec: appsv1.DeploymentSpec{
		Selector: set.Spec.Selector, Template: set.Spec.Template, Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
	}}, gitOps)
}

// editDeployments stages a template in the Deployments that are paused. The guard denies the edit of the others.
func (w *world) editDeployments(t template) {
	for _, v := range w.validators {
		if d, ok := v.cluster.Get(cluster.Deployments, w.setName(v.index)).(*appsv1.Deployment); ok && d.Spec.Paused {
			containers, err := json.Marshal(w.containers(d.Name, t))
			w.must(err)
			w.patch(cluster.Deployments, d.Name, cluster.Options{Manager: "kubectl-edit"}, `{"spec":{"template":{"spec":{"containers":%s}}}}`, containers)
		}
	}
}

// describeWorkloads adds the entries to the manifest of the ValidatorNetwork.
func (w *world) describeWorkloads(n *unstructured.Unstructured) {
	if described := w.Each && w.Deployments || !w.Each && w.Listed; !described {
		return
	}
	var names, nodes []any
	for _, v := range w.validators[:w.managed()] {
		entry := map[string]any{"name": v.name, "deployment": w.setName(v.index), "rpc": "http://" + v.pod}
		if w.Listed {
			entry = map[string]any{"name": v.name, "statefulSet": sharedSet, "replica": int64(v.index)}
		}
		names, nodes = append(names, v.name), append(nodes, entry)
	}
	unstructured.RemoveNestedField(n.Object, "spec", "workload", "template")
	w.must(unstructured.SetNestedSlice(n.Object, names, "spec", "workload", "names"))
	w.must(unstructured.SetNestedSlice(n.Object, nodes, "spec", "workload", "nodes"))
}

// Pod returns the pod with a name, or else the newest pod of that slot; nil if there is none.
func (m *member) Pod(name string) *corev1.Pod {
	if p := m.Cluster.Pod(name); p != nil {
		return p
	}
	if pods := m.PodsIn(name); len(pods) > 0 {
		return pods[len(pods)-1]
	}
	return nil
}

// deploymentChanged blames the writer of a template for the restart that follows.
func (w *world) deploymentChanged(c cluster.Change, d *appsv1.Deployment) {
	old, existed := c.Old.(*appsv1.Deployment)
	if !existed || d.Spec.Paused || reflect.DeepEqual(old.Spec.Template, d.Spec.Template) && *old.Spec.Replicas == *d.Spec.Replicas {
		return
	}
	v := w.setOwner(d.Name)
	switch p := v.cluster.Pod(v.pod); {
	case p == nil || p.DeletionTimestamp != nil:
	case w.writer == nil:
		w.stoppedByFault(v, 0, visibleInAPI)
	default:
		w.restartedByRollcall(v, p)
	}
	w.revertWrite()
}

// checkOnlyPod checks that a new pod overlaps with no pod that a ReplicaSet or Rollcall has deleted. Only
// the claim keeps it apart from an evicted pod.
func (w *world) checkOnlyPod(v *validator, p *corev1.Pod) {
	if v.stopping != p.Name && v.cluster.Cluster.Pod(v.stopping) != nil {
		w.violate(OneSigner, "pod %s is created while pod %s may still run", p.Name, v.stopping)
	}
}
