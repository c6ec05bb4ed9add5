package workload

import (
	"context"
	"encoding/json"
	"maps"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// TokenAnnotation of a StatefulSet holds the fencing token of the run that
// last changed its replicas.
const TokenAnnotation = "rollcall.dev/token"

// NetworkAnnotation of a StatefulSet holds the name of the ValidatorNetwork whose run wrote
// TokenAnnotation.
const NetworkAnnotation = "rollcall.dev/network"

// OrderAnnotation of a StatefulSet holds the replicas that Rollcall has set last.
const OrderAnnotation = "rollcall.dev/replicas"

// KeptAnnotation of a StatefulSet holds the token of the last run that scaled it. The admission policy keep-replicas
// writes it, and then lets only Rollcall change spec.replicas. Manifests may therefore include that field.
const KeptAnnotation = "rollcall.dev/kept"

// Single is one StatefulSet that runs all validators of a network.
type Single struct {
	statefulSet
	sets
	images declaredImages
}

// statefulSet reads and writes one StatefulSet.
type statefulSet struct {
	clients *kube.Clients
	name    string
}

// Get reads the StatefulSet.
func (w *statefulSet) Get(ctx context.Context) (*appsv1.StatefulSet, error) {
	s, err := w.clients.Kube.AppsV1().StatefulSets(w.clients.Namespace).Get(ctx, w.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, fault.New(fault.Config, "get validators: StatefulSet %s/%s does not exist", w.clients.Namespace, w.name).
			Hint("set spec.workload.statefulSet of the ValidatorNetwork")
	}
	if err != nil {
		return nil, kube.Explain(err, "get", "statefulsets.apps", w.clients.Namespace, w.name)
	}
	return s, nil
}

// firstOrdinal returns the lowest ordinal of a StatefulSet's pods.
func firstOrdinal(s *appsv1.StatefulSet) int {
	if s.Spec.Ordinals == nil {
		return 0
	}
	return int(s.Spec.Ordinals.Start)
}

// Order implements Workloads.
func (w *Single) Order(ctx context.Context) (roster.Order, error) {
	s, err := w.Get(ctx)
	if err != nil {
		return w.order, err
	}
	return w.order.StartingAt(firstOrdinal(s)), nil
}

// List implements Workloads.
func (w *Single) List(ctx context.Context) (*Units, error) {
	if err := w.order.CheckClusters(); err != nil {
		return nil, err
	}
	s, err := w.Get(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := w.Pods(ctx, s)
	if err != nil {
		return nil, err
	}
	u := UnitsOf(w.order, s)
	for o, p := range pods {
		u.setPod(o, p)
	}
	u.setCluster(w.order.Cluster(0))
	if err := w.addFromClusters(ctx, u, w.order.Further(), ""); err != nil {
		return nil, err
	}
	if err := w.images.restore(ctx, w.clients, u); err != nil {
		return nil, err
	}
	return u, nil
}

// Including returns a copy of u with a Unit for a validator whose ordinal is above the replicas of the shared
// StatefulSet.
func (u *Units) Including(ordinal int) *Units {
	if u.Set == nil || u.Each[ordinal].Template != "" {
		return u
	}
	unit := unitOf(u.Order, u.Set, ordinal-firstOrdinal(u.Set))
	unit.Cluster = u.Order.Cluster(ordinal)
	extended := *u
	extended.Each = maps.Clone(u.Each)
	extended.Each[ordinal] = unit
	return &extended
}

// UnitsOf returns a Unit for each replica of a StatefulSet.
func UnitsOf(o roster.Order, s *appsv1.StatefulSet) *Units {
	u := &Units{Order: o.StartingAt(firstOrdinal(s)), Set: s, Each: map[int]Unit{}}
	for ordinal := firstOrdinal(s); ordinal < firstOrdinal(s)+Replicas(s); ordinal++ {
		u.Each[ordinal] = unitOf(o, s, ordinal-firstOrdinal(s))
	}
	return u
}

// Run implements Workloads.
func (w *Single) Run(ctx context.Context, wanted roster.Ordinals, c Change) (changed bool, err error) {
	return w.scale(ctx, c, func(s *appsv1.StatefulSet) int { return replicasFor(s, wanted) })
}

// replicasFor returns the replica count that includes all wanted ordinals.
func replicasFor(s *appsv1.StatefulSet, wanted roster.Ordinals) int {
	if len(wanted) == 0 {
		return 0
	}
	return wanted[len(wanted)-1] + 1 - firstOrdinal(s)
}

// MayRun implements Workloads.
func (w *Single) MayRun(ctx context.Context, wanted roster.Ordinals) error {
	s, err := w.Get(ctx)
	if err != nil {
		return err
	}
	return w.mayScale(ctx, replicasFor(s, wanted))
}

// Ordered returns the replica count that Rollcall has set last. ok is false if it has never set one.
func Ordered(s *appsv1.StatefulSet) (replicas int, ok bool) {
	replicas, err := strconv.Atoi(s.Annotations[OrderAnnotation])
	return replicas, err == nil
}

// Replicas returns spec.replicas, or Kubernetes' default of 1.
func Replicas(s *appsv1.StatefulSet) int {
	if s.Spec.Replicas == nil {
		return 1
	}
	return int(*s.Spec.Replicas)
}

// Pods returns the StatefulSet's pods by ordinal, including terminating pods. Their specs are reduced; see abridged.
func (w *Single) Pods(ctx context.Context, s *appsv1.StatefulSet) (map[int]*corev1.Pod, error) {
	pods := map[int]*corev1.Pod{}
	err := eachPod(ctx, w.clients, metav1.FormatLabelSelector(s.Spec.Selector), func(p *corev1.Pod) {
		if o, ok := roster.Ordinal(w.name, p.Name); ok && metav1.IsControlledBy(p, s) {
			pods[o] = p
		}
	})
	if err != nil {
		return nil, err
	}
	return pods, nil
}

// watchPause is the delay before a watch is restarted. Each watch ends at the client's request timeout.
const watchPause = time.Second

// Changes implements Workloads.
func (w *Single) Changes(ctx context.Context) <-chan struct{} {
	changed := make(chan struct{}, 1)
	watchPods(ctx, w.clients, changed, func(ctx context.Context) (string, error) {
		s, err := w.Get(ctx)
		if err != nil {
			return "", err
		}
		return metav1.FormatLabelSelector(s.Spec.Selector), nil
	})
	return changed
}

// watchPods signals on changed whenever a pod that matches the selector changes, until ctx ends.
func watchPods(ctx context.Context, c *kube.Clients, changed chan<- struct{}, selector func(context.Context) (string, error)) {
	go func() {
		for ctx.Err() == nil {
			labels, err := selector(ctx)
			var events watch.Interface
			if err == nil {
				events, err = c.Kube.CoreV1().Pods(c.Namespace).Watch(ctx, metav1.ListOptions{LabelSelector: labels})
			}
			if err == nil {
				for range events.ResultChan() {
					select {
					case changed <- struct{}{}:
					default: // a signal is already pending
					}
				}
				events.Stop()
			}
			select {
			case <-ctx.Done():
			case <-time.After(watchPause):
			}
		}
	}()
}

// Ready reports whether a pod is ready and not terminating.
func Ready(p *corev1.Pod) bool {
	return p != nil && p.DeletionTimestamp == nil && Readiness(p).Status == corev1.ConditionTrue
}

// Readiness returns a pod's condition Ready; the zero value if it has none.
func Readiness(p *corev1.Pod) corev1.PodCondition { return condition(p, corev1.PodReady) }

// Started returns the latest start time of a pod's running containers, or zero if none is running.
func Started(p *corev1.Pod) (at time.Time) {
	for _, c := range p.Status.ContainerStatuses {
		if r := c.State.Running; r != nil && r.StartedAt.After(at) {
			at = r.StartedAt.Time
		}
	}
	return at
}

// Scale sets spec.replicas with a fencing token, and reports whether the value has changed. It records the count in
// OrderAnnotation, so that a later change by another writer can be detected.
func (w *statefulSet) Scale(ctx context.Context, replicas int, token int64, check func(context.Context) error) (changed bool, err error) {
	return w.scale(ctx, Change{Token: token, Check: check}, func(*appsv1.StatefulSet) int { return replicas })
}

// scale is Scale with a count that is computed from the current StatefulSet.
func (w *statefulSet) scale(ctx context.Context, c Change, desired func(*appsv1.StatefulSet) (replicas int)) (changed bool, err error) {
	s, err := w.change(ctx, "scale", c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
		replicas := desired(s)
		if lastSet, ok := Ordered(s); Replicas(s) == replicas && (!ok || lastSet == replicas) {
			return nil, nil
		}
		changed = Replicas(s) != replicas
		annotations := map[string]string{OrderAnnotation: strconv.Itoa(replicas)}
		if c.holdGitOps {
			annotations = withHold(annotations, s, "")
		}
		return map[string]any{"replicas": replicas}, annotations
	})
	if err != nil || s == nil {
		return false, err
	}
	w.disownReplicas(ctx, s, c)
	return changed, nil
}

// change patches the StatefulSet like object.change. It refuses a change that the StatefulSet's Kubernetes operator
// would revert.
func (w *statefulSet) change(
	ctx context.Context, verb string, c Change, desired func(*appsv1.StatefulSet) (spec map[string]any, annotations map[string]string),
) (*appsv1.StatefulSet, error) {
	return w.object().change(ctx, verb, c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string, error) {
		spec, annotations := desired(s)
		scales := spec["replicas"] != nil && spec["replicas"] != Replicas(s)
		if owner := controllerOf(s); owner != "" && (spec["template"] != nil || scales) {
			return nil, nil, RefuseEdit(w.name, owner)
		}
		return spec, annotations, nil
	})
}

func (w *statefulSet) object() object[*appsv1.StatefulSet] {
	ns := w.clients.Namespace
	return object[*appsv1.StatefulSet]{
		roster.Workload{Kind: roster.StatefulSet, Name: w.name}, ns, w.Get, w.clients.Kube.AppsV1().StatefulSets(ns).Patch,
	}
}

// disownReplicas removes Rollcall as the field manager of spec.replicas, so that a server-side apply of a manifest does
// not conflict. It does so only if the admission policy keep-replicas protects the field: without the policy, that
// conflict is what keeps the pods running. An error is ignored, because it only leaves the conflict in place.
func (w *statefulSet) disownReplicas(ctx context.Context, s *appsv1.StatefulSet, c Change) {
	_ = w.object().setManagers(ctx, s, c, func(s *appsv1.StatefulSet) ([]metav1.ManagedFieldsEntry, bool) {
		if s.Annotations[KeptAnnotation] != strconv.FormatInt(c.Token, 10) {
			return nil, false
		}
		return fieldmanager.Without(s.ManagedFields, "spec", "replicas")
	})
}

func (w *statefulSet) mayScale(ctx context.Context, replicas int) error {
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"replicas": replicas}})
	if err != nil {
		return err
	}
	return w.object().mayPatch(ctx, patch)
}
