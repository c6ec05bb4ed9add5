package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/record"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	_ "k8s.io/kubernetes/pkg/apis/apps/install" // the controller encodes revisions with this scheme
	"k8s.io/kubernetes/pkg/controller/history"
	"k8s.io/kubernetes/pkg/controller/statefulset"
)

// controllerDelay is the time in which the controller reacts to a change.
const controllerDelay = 60 * time.Millisecond

// setController runs Kubernetes' StatefulSet controller on the stored objects, in place of its
// work queue, informers and clients.
type setController struct {
	c         *Cluster
	control   statefulset.StatefulSetControlInterface
	queued    map[string]bool
	templates map[string]*corev1.PodTemplateSpec // by revision

	// The controller creates and deletes pods concurrently. The writes are sorted afterwards.
	mu   sync.Mutex
	last decision
}

func newSetController(c *Cluster) *setController {
	s := &setController{c: c, queued: map[string]bool{}, templates: map[string]*corev1.PodTemplateSpec{}}
	s.control = statefulset.NewDefaultStatefulSetControl(statefulset.NewStatefulPodControlFromManager(s, &record.FakeRecorder{}), s, s)
	return s
}

// observe queues a StatefulSet after the changes that can alter the controller's decisions.
func (s *setController) observe(change Change) {
	switch change.Resource {
	case StatefulSets:
		if change.New != nil && (change.Old == nil || change.Old.GetGeneration() != change.New.GetGeneration()) {
			s.queue(change.New.GetName())
		}
	case Pods:
		old, _ := change.Old.(*corev1.Pod)
		p, _ := change.New.(*corev1.Pod)
		if old != nil && Slot(old.Name) == old.Name && (p == nil || podutil.IsPodReady(old) != podutil.IsPodReady(p)) {
			s.queue(metav1.GetControllerOfNoCopy(old).Name)
		}
	}
}

func (s *setController) queue(name string) {
	if s.queued[name] {
		return
	}
	s.queued[name] = true
	s.c.clock.After(controllerDelay, func() {
		delete(s.queued, name)
		if err := s.sync(name); err != nil {
			s.c.Fail(err)
		}
	})
}

func (s *setController) sync(name string) error {
	set := s.c.StatefulSet(name)
	pods := slices.DeleteFunc(s.c.AllPods(), func(p *corev1.Pod) bool { return !metav1.IsControlledBy(p, set) })
	d, err := s.decide(set, pods)
	if d.status != nil {
		updated := *s.c.StatefulSet(name)
		updated.Status = *d.status.DeepCopy()
		updated.Status.ObservedGeneration = updated.Generation
		s.c.Put(StatefulSets, &updated)
	}
	for _, name := range d.deleted {
		s.c.ControllerDeletes(s.c.Pod(name))
		err = errors.Join(err, s.c.DeletePod(name, metav1.DeleteOptions{}))
	}
	for _, p := range d.created {
		p = p.DeepCopy()
		s.c.schedule(p)
		s.c.Put(Pods, p)
	}
	return err
}

// CreatePod implements statefulset.StatefulPodControlObjectManager.
func (s *setController) CreatePod(_ context.Context, p *corev1.Pod, _ *appsv1.StatefulSet) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.created = append(s.last.created, p.DeepCopy())
	return nil
}

// DeletePod implements statefulset.StatefulPodControlObjectManager.
func (s *setController) DeletePod(p *corev1.Pod) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.deleted = append(s.last.deleted, p.Name)
	return nil
}

// GetPod implements statefulset.StatefulPodControlObjectManager.
func (s *setController) GetPod(_, name string) (*corev1.Pod, error) {
	if p := s.c.Pod(name); p != nil {
		return p, nil
	}
	return nil, apierrors.NewNotFound(Pods.group(), name)
}

// UpdatePod implements statefulset.StatefulPodControlObjectManager.
func (s *setController) UpdatePod(*corev1.Pod, *appsv1.StatefulSet) error {
	return s.c.unsupported("repair of a pod's identity")
}

// GetClaim implements statefulset.StatefulPodControlObjectManager. Every claim exists and is retained.
func (s *setController) GetClaim(namespace, name string) (*corev1.PersistentVolumeClaim, error) {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}, nil
}

// CreateClaim implements statefulset.StatefulPodControlObjectManager.
func (s *setController) CreateClaim(*corev1.PersistentVolumeClaim, *appsv1.StatefulSet) error {
	return s.c.unsupported("creation of claims")
}

// UpdateClaim implements statefulset.StatefulPodControlObjectManager.
func (s *setController) UpdateClaim(*corev1.PersistentVolumeClaim, *appsv1.StatefulSet) error {
	return s.c.unsupported("updates of claims")
}

// UpdateStatefulSetStatus implements statefulset.StatefulSetStatusUpdaterInterface.
func (s *setController) UpdateStatefulSetStatus(_ context.Context, _ *appsv1.StatefulSet, status *appsv1.StatefulSetStatus) error {
	s.last.status = status.DeepCopy()
	return nil
}

// ListControllerRevisions implements history.Interface.
func (s *setController) ListControllerRevisions(parent metav1.Object, _ schema.GroupVersionKind, _ labels.Selector) ([]*appsv1.ControllerRevision, error) {
	return slices.DeleteFunc(all[*appsv1.ControllerRevision](s.c, Revisions), func(r *appsv1.ControllerRevision) bool { return !metav1.IsControlledBy(r, parent) }), nil
}

// CreateControllerRevision implements history.Interface.
func (s *setController) CreateControllerRevision(parent metav1.Object, r *appsv1.ControllerRevision, collisions *int32) (*appsv1.ControllerRevision, error) {
	r = r.DeepCopy()
	r.Name = history.ControllerRevisionName(parent.GetName(), history.HashControllerRevision(r, collisions))
	_, err := s.c.Create(Revisions, r, Options{})
	return r, err
}

// UpdateControllerRevision implements history.Interface.
func (s *setController) UpdateControllerRevision(r *appsv1.ControllerRevision, number int64) (*appsv1.ControllerRevision, error) {
	r = r.DeepCopy()
	r.Revision = number
	s.c.Put(Revisions, r)
	return r, nil
}

// DeleteControllerRevision implements history.Interface.
func (s *setController) DeleteControllerRevision(r *appsv1.ControllerRevision) error {
	s.c.Remove(Revisions, r.Name)
	return nil
}

// AdoptControllerRevision implements history.Interface.
func (s *setController) AdoptControllerRevision(metav1.Object, schema.GroupVersionKind, *appsv1.ControllerRevision) (*appsv1.ControllerRevision, error) {
	return nil, s.c.unsupported("orphaned revisions")
}

// ReleaseControllerRevision implements history.Interface.
func (s *setController) ReleaseControllerRevision(metav1.Object, *appsv1.ControllerRevision) (*appsv1.ControllerRevision, error) {
	return nil, s.c.unsupported("orphaned revisions")
}

// NextTemplate returns the template from which the controller would recreate a pod of the
// StatefulSet now. It returns nil while the controller has not observed the StatefulSet.
func (c *Cluster) NextTemplate(set *appsv1.StatefulSet, ordinal int) *corev1.PodTemplateSpec {
	if set.Status.ObservedGeneration < set.Generation {
		return nil
	}
	u := set.Spec.UpdateStrategy.RollingUpdate
	if u == nil || ordinal >= int(*u.Partition) || set.Status.CurrentRevision == set.Status.UpdateRevision {
		return &set.Spec.Template
	}
	name := set.Status.CurrentRevision
	if c.sets.templates[name] == nil {
		revision, _ := c.Get(Revisions, name).(*appsv1.ControllerRevision)
		restored, err := statefulset.ApplyRevision(set, revision)
		if err != nil {
			c.Fail(err)
			return nil
		}
		c.sets.templates[name] = &restored.Spec.Template
	}
	return c.sets.templates[name]
}
