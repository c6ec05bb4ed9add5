// Package cluster is a model of one namespace of a Kubernetes cluster.
//
// The StatefulSet controller, the defaults of built-in kinds, and the defaulting, pruning and CEL
// rules of the CRDs are Kubernetes' own code. The storage, managed fields, watches, evictions,
// cordons, Deployments and the kubelet are models. There is no admission or OpenAPI validation, and RBAC denies
// only the creation of pods outside a StatefulSet, and the reading of Services, ConfigMaps and, optionally, Nodes.
package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/test/sim/clock"
)

// Namespace is the only namespace.
const Namespace = "sim"

// Resource is the plural name of a kind.
type Resource string

// The resources that the model stores.
const (
	Pods         Resource = "pods"
	Secrets      Resource = "secrets"
	ConfigMaps   Resource = "configmaps"
	Claims       Resource = "persistentvolumeclaims"
	Services     Resource = "services"
	DaemonSets   Resource = "daemonsets"
	CronJobs     Resource = "cronjobs"
	Nodes        Resource = "nodes"
	StatefulSets Resource = "statefulsets"
	Deployments  Resource = "deployments"
	ReplicaSets  Resource = "replicasets"
	Revisions    Resource = "controllerrevisions"
	Budgets      Resource = "poddisruptionbudgets"
	Events       Resource = "events"
	Jobs         Resource = "jobs"
	Networks     Resource = "validatornetworks"
	Locks        Resource = "deploymentlocks"
)

// Object is a stored object. A stored object is never modified: a write replaces it.
type Object interface {
	metav1.Object
	runtime.Object
}

// Change is one write. Old is nil for a creation, and New is nil for a removal.
type Change struct {
	Resource Resource
	Old, New Object
}

// Cluster holds the objects and runs the controllers. Its clock's mutex protects it.
type Cluster struct {
	// Changed is called after every write.
	Changed func(Change)
	// ControllerDeletes is called before the StatefulSet controller deletes a pod.
	ControllerDeletes func(*corev1.Pod)
	// ReplicaSetDeletes is called before the ReplicaSet controller deletes a pod.
	ReplicaSetDeletes func(*corev1.Pod)
	// Fail reports an error in the model itself.
	Fail func(error)
	// DeniesPods is true if admission control denies every new pod.
	DeniesPods bool
	// ShowsSettings lets the runs get Services and all ConfigMaps.
	ShowsSettings bool
	// ShownConfigMap is a further ConfigMap that the runs may get.
	ShownConfigMap string
	// NodeOptions must be set before the first pod is created.
	NodeOptions NodeOptions

	name    string
	clock   *clock.Clock
	crds    CRDs
	objects map[Resource][]Object // by name
	version int
	uids    int
	watches []*watcher
	sets    *setController
	*kubelet
}

// New returns an empty cluster whose pods run in the runtime. The name keeps its UIDs apart from those of other clusters.
func New(name string, c *clock.Clock, r Runtime) *Cluster {
	cl := &Cluster{name: name, clock: c, crds: defaultCRDs, objects: map[Resource][]Object{}}
	cl.sets, cl.kubelet = newSetController(cl), newKubelet(cl, r)
	return cl
}

func (c *Cluster) find(r Resource, name string) (int, bool) {
	return slices.BinarySearchFunc(c.objects[r], name, func(o Object, name string) int { return cmp.Compare(o.GetName(), name) })
}

// Get returns a stored object, or nil.
func (c *Cluster) Get(r Resource, name string) Object {
	if i, ok := c.find(r, name); ok {
		return c.objects[r][i]
	}
	return nil
}

// all returns the stored objects of a resource, by name.
func all[T Object](c *Cluster, r Resource) []T {
	list := make([]T, 0, len(c.objects[r]))
	for _, o := range c.objects[r] {
		if typed, ok := o.(T); ok {
			list = append(list, typed)
		}
	}
	return list
}

// Pod returns a stored pod, or nil.
func (c *Cluster) Pod(name string) *corev1.Pod {
	p, _ := c.Get(Pods, name).(*corev1.Pod)
	return p
}

// Secret returns a stored Secret, or nil.
func (c *Cluster) Secret(name string) *corev1.Secret {
	s, _ := c.Get(Secrets, name).(*corev1.Secret)
	return s
}

// StatefulSet returns a stored StatefulSet, or nil.
func (c *Cluster) StatefulSet(name string) *appsv1.StatefulSet {
	s, _ := c.Get(StatefulSets, name).(*appsv1.StatefulSet)
	return s
}

// AllStatefulSets returns the stored StatefulSets, by name.
func (c *Cluster) AllStatefulSets() []*appsv1.StatefulSet {
	return all[*appsv1.StatefulSet](c, StatefulSets)
}

// AllPods returns the stored pods, by name.
func (c *Cluster) AllPods() []*corev1.Pod { return all[*corev1.Pod](c, Pods) }

// now is the time as the API stores it.
func now() metav1.Time { return metav1.NewTime(time.Now().Truncate(time.Second)) }

// Put stores an object without any check. The caller must not modify it afterwards.
func (c *Cluster) Put(r Resource, o Object) {
	c.version++
	o.SetResourceVersion(strconv.Itoa(c.version))
	change := Change{Resource: r, New: o}
	if i, ok := c.find(r, o.GetName()); ok {
		change.Old, c.objects[r][i] = c.objects[r][i], o
	} else {
		c.uids++
		o.SetNamespace(Namespace)
		o.SetUID(cmp.Or(o.GetUID(), types.UID("uid-"+c.name+strconv.Itoa(c.uids))))
		o.SetCreationTimestamp(now())
		c.objects[r] = slices.Insert(c.objects[r], i, o)
	}
	c.notify(change)
}

// Restore stores a copy of an object from another cluster.
func (c *Cluster) Restore(r Resource, o Object) {
	if restored, ok := o.DeepCopyObject().(Object); ok {
		c.Put(r, restored)
	}
}

// Remove removes an object at once, if it exists.
func (c *Cluster) Remove(r Resource, name string) {
	if i, ok := c.find(r, name); ok {
		old := c.objects[r][i]
		c.objects[r] = slices.Delete(c.objects[r], i, i+1)
		c.version++
		c.notify(Change{Resource: r, Old: old})
	}
}

func (c *Cluster) notify(change Change) {
	c.Changed(change)
	c.sets.observe(change)
	c.queueDeployments(change)
	c.observe(change)
	for _, w := range c.watches {
		w.observe(change)
	}
}
