package sim

import (
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file gives a world its clusters: one without a name, or the members of spec.clusters.

// member is one cluster, with its own API server, workloads, Secrets, lock and copy of the network.
type member struct {
	*cluster.Cluster
	index int
	name  string
	// watcher is nil if none is installed.
	watcher *job

	decoded     *v1alpha1.ValidatorNetwork
	decodedFrom cluster.Object
}

// suffix qualifies a name in the trace.
func (m *member) suffix() string {
	if m.name == "" {
		return ""
	}
	return " in " + m.name
}

// host returns the name of a pod's node in the chain model.
func (m *member) host(pod string) string {
	return strings.TrimSuffix(cluster.Slot(pod)+"."+m.name, ".")
}

// memberRuntime is the cluster.Runtime of one member.
type memberRuntime struct {
	*world
	m *member
}

// Run implements cluster.Runtime.
func (r memberRuntime) Run(p *corev1.Pod, secrets map[string]*corev1.Secret) cluster.Container {
	return r.run(r.nodeIn(r.m, p.Name), p, secrets)
}

// RunJob implements cluster.Runtime.
func (r memberRuntime) RunJob(job *batchv1.Job) cluster.Container { return r.runJob(r.m, job) }

func (w *world) createClusters() {
	for i := range max(1, w.Clusters) {
		m := &member{index: i}
		if w.Clusters > 0 {
			m.name = history.ClusterName(i)
		}
		m.Cluster = cluster.New(m.name, w.clock, memberRuntime{w, m})
		m.Changed, m.Fail = func(c cluster.Change) { w.changed(m, c) }, w.must
		m.ControllerDeletes = func(p *corev1.Pod) { w.controllerDeletes(w.nodeIn(m, p.Name)) }
		m.ReplicaSetDeletes = func(p *corev1.Pod) { w.owner(p.Name).stopping = p.Name }
		m.NodeOptions = cluster.NodeOptions{Status: w.NodeStatus, Readable: w.NodeReader, SlowStop: w.SlowStop}
		w.clusters = append(w.clusters, m)
	}
	w.cluster = w.clusters[0]
}

// memberNamed returns a member, or nil.
func (w *world) memberNamed(name string) *member {
	if i := slices.IndexFunc(w.clusters, func(m *member) bool { return m.name == name }); i >= 0 {
		return w.clusters[i]
	}
	return nil
}

// setOwner returns the first node of a StatefulSet.
func (w *world) setOwner(set string) *validator { return w.owner(roster.PodName(set, 0)) }

// allPods returns the pods of the validators in all clusters, without those of their counterparts.
func (w *world) allPods() (pods []*corev1.Pod) {
	for _, m := range w.clusters {
		pods = append(pods, slices.DeleteFunc(m.AllPods(), func(p *corev1.Pod) bool { return w.owner(p.Name).cluster != m })...)
	}
	return pods
}

// allSets is allPods for StatefulSets.
func (w *world) allSets() (sets []*appsv1.StatefulSet) {
	for _, m := range w.clusters {
		all := m.AllStatefulSets()
		if len(w.counterparts) > 0 {
			all = slices.DeleteFunc(all, func(s *appsv1.StatefulSet) bool { return w.setOwner(s.Name).cluster != m })
		}
		sets = append(sets, all...)
	}
	return sets
}

// describeClusters adds the members, and each validator's cluster, to the manifest of the ValidatorNetwork.
func (w *world) describeClusters(n *unstructured.Unstructured) {
	if w.Clusters == 0 {
		return
	}
	var names, nodes []any
	for _, m := range w.clusters {
		names = append(names, m.name)
	}
	w.must(unstructured.SetNestedMap(n.Object, map[string]any{"names": names, "default": names[0]}, "spec", "clusters"))
	if !w.Each {
		return
	}
	for _, v := range w.validators {
		if v.specified.index > 0 {
			nodes = append(nodes, map[string]any{"name": v.name, "cluster": v.specified.name})
		}
	}
	unstructured.RemoveNestedField(n.Object, "spec", "workload", "template")
	w.must(unstructured.SetNestedSlice(n.Object, nodes, "spec", "workload", "nodes"))
}

// installSpares starts the nodes that a change of the members needs. Across clusters that is the user's job.
func (w *world) installSpares(a history.Action) {
	if w.Clusters == 0 || !w.Each {
		return
	}
	switch a.Kind {
	case history.Scale, history.ScaleNetwork:
		w.spares = max(w.spares, a.N+len(w.network().Status.Retired)-w.managed())
	case history.HandoverIn:
		w.spares = max(w.spares, 1)
	case history.Replace:
		w.spares++
	default:
		return
	}
	for _, v := range w.validators[w.managed():min(w.managed()+w.spares, len(w.validators))] {
		w.installSpare(v)
	}
}

func (w *world) installSpare(v *validator) {
	if !w.reaches(v.cluster, v.cluster) {
		w.clock.After(time.Second, func() { w.installSpare(v) })
	} else if v.cluster.StatefulSet(w.setName(v.index)) == nil {
		w.installNode(v, 1)
	}
}

// installNode creates a sound StatefulSet with the image for the chain's height.
func (w *world) installNode(v *validator, replicas int32) {
	t := template{image: w.currentImage(), edits: w.template.edits}
	if w.chain.PanicHeight > 0 {
		t.image += fixedTag
	}
	set := w.statefulSet(v.index, t)
	set.Spec.Replicas = &replicas
	_, err := v.cluster.Create(cluster.StatefulSets, set, cluster.Options{Manager: "kubectl-create"})
	w.must(err)
}
