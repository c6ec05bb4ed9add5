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

// KeptAnnotation of a StatefulSet is written by the admission policy keep-replicas when
// Rollcall scales it: the token of that run. Nobody but Rollcall can change the number
// then, so that manifests may have the field.
const KeptAnnotation = "rollcall.dev/kept"

// Single is one StatefulSet that runs all validators of a network.
type Single struct {
	statefulSet
	sets
	images declaredImages
}

// statefulSet is one that runs validators.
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

// start is the lowest ordinal of a StatefulSet's pods.
func start(s *appsv1.StatefulSet) int {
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
	return w.order.StartingAt(start(s)), nil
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
		u.has(o, p)
	}
	u.locate(w.order.Cluster(0))
	if err := w.addFromClusters(ctx, u, w.order.Further(), ""); err != nil {
		return nil, err
	}
	if err := w.images.restore(ctx, w.clients, u); err != nil {
		return nil, err
	}
	return u, nil
}

// Including returns the units together with that of a validator above the replicas of the shared StatefulSet.
func (u *Units) Including(ordinal int) *Units {
	if u.Set == nil || u.Each[ordinal].Template != "" {
		return u
	}
	unit := unitOf(u.Order, u.Set, ordinal-start(u.Set))
	unit.Cluster = u.Order.Cluster(ordinal)
	extended := *u
	extended.Each = maps.Clone(u.Each)
	extended.Each[ordinal] = unit
	return &extended
}

// UnitsOf returns the units that one StatefulSet asks for.
func UnitsOf(o roster.Order, s *appsv1.StatefulSet) *Units {
	u := &Units{Order: o.StartingAt(start(s)), Set: s, Each: map[int]Unit{}}
	for ordinal := start(s); ordinal < start(s)+Replicas(s); ordinal++ {
		u.Each[ordinal] = unitOf(o, s, ordinal-start(s))
	}
	return u
}

// Run implements Workloads.
func (w *Single) Run(ctx context.Context, wanted roster.Ordinals, c Change) (changed bool, err error) {
	return w.scale(ctx, c, func(s *appsv1.StatefulSet) int { return replicasFor(s, wanted) })
}

// replicasFor is how many replicas it takes for all of the wanted to run.
func replicasFor(s *appsv1.StatefulSet, wanted roster.Ordinals) int {
	if len(wanted) == 0 {
		return 0
	}
	return wanted[len(wanted)-1] + 1 - start(s)
}

// MayRun implements Workloads.
func (w *Single) MayRun(ctx context.Context, wanted roster.Ordinals) error {
	s, err := w.Get(ctx)
	if err != nil {
		return err
	}
	return w.mayScale(ctx, replicasFor(s, wanted))
}

// Ordered is the number of replicas that Rollcall has set last, if it ever has.
func Ordered(s *appsv1.StatefulSet) (replicas int, ok bool) {
	replicas, err := strconv.Atoi(s.Annotations[OrderAnnotation])
	return replicas, err == nil
}

// Replicas returns the replicas asked for; Kubernetes' default is 1.
func Replicas(s *appsv1.StatefulSet) int {
	if s.Spec.Replicas == nil {
		return 1
	}
	return int(*s.Spec.Replicas)
}

// Pods returns the StatefulSet's pods by ordinal, those that are ending included,
// without their specifications.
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

// watchPause is how long to wait between two watches. One ends with the time-out
// of a request.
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

// watchPods signals, until ctx ends, that one of the pods with a selector has changed.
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
					default: // a wake-up is on its way already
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

// Ready reports whether a pod is ready and not ending.
func Ready(p *corev1.Pod) bool {
	return p != nil && p.DeletionTimestamp == nil && Readiness(p).Status == corev1.ConditionTrue
}

// Readiness returns a pod's condition Ready; the zero value if it has none.
func Readiness(p *corev1.Pod) corev1.PodCondition { return condition(p, corev1.PodReady) }

// Started is when the newest process of a pod's containers began; zero when nobody says it.
func Started(p *corev1.Pod) (at time.Time) {
	for _, c := range p.Status.ContainerStatuses {
		if r := c.State.Running; r != nil && r.StartedAt.After(at) {
			at = r.StartedAt.Time
		}
	}
	return at
}

// Scale sets the replicas as the run with the token. It returns false when they are right
// already. The number is noted as Rollcall's order: what is there later and differs is
// somebody else's.
func (w *statefulSet) Scale(ctx context.Context, replicas int, token int64, check func(context.Context) error) (changed bool, err error) {
	return w.scale(ctx, Change{Token: token, Check: check}, func(*appsv1.StatefulSet) int { return replicas })
}

// scale is Scale to a number that depends on the StatefulSet.
func (w *statefulSet) scale(ctx context.Context, c Change, to func(*appsv1.StatefulSet) (replicas int)) (changed bool, err error) {
	s, err := w.change(ctx, "scale", c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string) {
		replicas := to(s)
		if is, ok := Ordered(s); Replicas(s) == replicas && (!ok || is == replicas) {
			return nil, nil
		}
		changed = Replicas(s) != replicas
		annotations := map[string]string{OrderAnnotation: strconv.Itoa(replicas)}
		if c.holds {
			annotations = withHold(annotations, s, "")
		}
		return map[string]any{"replicas": replicas}, annotations
	})
	if err != nil || s == nil {
		return false, err
	}
	w.leaveToManifests(ctx, s, c)
	return changed, nil
}

// change is object.change, and refuses what an operator would revert.
func (w *statefulSet) change(ctx context.Context, verb string, c Change, to func(*appsv1.StatefulSet) (spec map[string]any, annotations map[string]string)) (*appsv1.StatefulSet, error) {
	return w.object().change(ctx, verb, c, func(s *appsv1.StatefulSet) (map[string]any, map[string]string, error) {
		spec, annotations := to(s)
		if owner := controllerOf(s); owner != "" && (spec["template"] != nil || spec["replicas"] != nil && spec["replicas"] != Replicas(s)) {
			return nil, nil, RefuseEdit(w.name, owner)
		}
		return spec, annotations, nil
	})
}

func (w *statefulSet) object() object[*appsv1.StatefulSet] {
	ns := w.clients.Namespace
	return object[*appsv1.StatefulSet]{roster.Workload{Kind: roster.StatefulSet, Name: w.name}, ns, w.Get, w.clients.Kube.AppsV1().StatefulSets(ns).Patch}
}

// leaveToManifests takes Rollcall's name off spec.replicas, if the admission policy keeps
// the number: whoever applies a manifest without force would meet a conflict otherwise.
// Without the policy that conflict is what saves the pods. A failure means no more than
// the conflict.
func (w *statefulSet) leaveToManifests(ctx context.Context, s *appsv1.StatefulSet, c Change) {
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
