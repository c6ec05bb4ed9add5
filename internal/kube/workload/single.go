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

// TokenAnnotation of a StatefulSet holds the fencing token of the run that last changed the StatefulSet. The token is a
// number that rises with every acquisition of the network's lock.
const TokenAnnotation = "rollcall.dev/token"

// NetworkAnnotation of a StatefulSet holds the name of the ValidatorNetwork whose run wrote
// TokenAnnotation.
const NetworkAnnotation = "rollcall.dev/network"

// LastReplicasAnnotation of a StatefulSet holds the replicas that Rollcall has set last.
const LastReplicasAnnotation = "rollcall.dev/replicas"

// KeepReplicasAnnotation of a StatefulSet holds the fencing token of the last run that scaled it. The admission policy
// keep-replicas writes the annotation, and from then on lets only Rollcall change spec.replicas. A manifest can
// therefore include spec.replicas without resetting the count.
const KeepReplicasAnnotation = "rollcall.dev/kept"

// SingleStatefulSet implements Workloads for a network whose validators all run in one StatefulSet.
type SingleStatefulSet struct {
	statefulSet
	commonWorkloads
	images declaredImageRestorer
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
			WithAdvice("set spec.workload.statefulSet of the ValidatorNetwork")
	}
	if err != nil {
		return nil, kube.WrapAPIError(err, "get", "statefulsets.apps", w.clients.Namespace, w.name)
	}
	return s, nil
}

// firstOrdinal returns the lowest ordinal of a StatefulSet's pods.
func firstOrdinal(set *appsv1.StatefulSet) int {
	if set.Spec.Ordinals == nil {
		return 0
	}
	return int(set.Spec.Ordinals.Start)
}

// Layout implements Workloads.
func (w *SingleStatefulSet) Layout(ctx context.Context) (roster.Layout, error) {
	set, err := w.Get(ctx)
	if err != nil {
		return w.layout, err
	}
	return w.layout.WithFirstOrdinal(firstOrdinal(set)), nil
}

// List implements Workloads.
func (w *SingleStatefulSet) List(ctx context.Context) (*NodeStates, error) {
	if err := w.layout.CheckClusters(); err != nil {
		return nil, err
	}
	set, err := w.Get(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := w.Pods(ctx, set)
	if err != nil {
		return nil, err
	}
	u := NodeStatesOf(w.layout, set)
	for ordinal, p := range pods {
		u.setPod(ordinal, p)
	}
	u.setCluster(w.layout.Cluster(0))
	if err := w.addFromClusters(ctx, u, w.layout.AuxiliaryNodes(), ""); err != nil {
		return nil, err
	}
	if err := w.images.restore(ctx, w.clients, u); err != nil {
		return nil, err
	}
	return u, nil
}

// WithValidator returns node states that also have a state for the given validator, even if the shared StatefulSet has
// not been scaled up to its ordinal yet. It does not modify u.
func (u *NodeStates) WithValidator(ordinal int) *NodeStates {
	if u.SharedStatefulSet == nil || u.ByOrdinal[ordinal].TemplateRevision != "" {
		return u
	}
	state := nodeStateOf(u.Layout, u.SharedStatefulSet, ordinal-firstOrdinal(u.SharedStatefulSet))
	state.Cluster = u.Layout.Cluster(ordinal)
	extended := *u
	extended.ByOrdinal = maps.Clone(u.ByOrdinal)
	extended.ByOrdinal[ordinal] = state
	return &extended
}

// NodeStatesOf returns a NodeState, without its pod, for each replica of a StatefulSet.
func NodeStatesOf(layout roster.Layout, set *appsv1.StatefulSet) *NodeStates {
	u := &NodeStates{Layout: layout.WithFirstOrdinal(firstOrdinal(set)), SharedStatefulSet: set, ByOrdinal: map[int]NodeState{}}
	for ordinal := firstOrdinal(set); ordinal < firstOrdinal(set)+Replicas(set); ordinal++ {
		u.ByOrdinal[ordinal] = nodeStateOf(layout, set, ordinal-firstOrdinal(set))
	}
	return u
}

// ScaleTo implements Workloads.
func (w *SingleStatefulSet) ScaleTo(ctx context.Context, desired roster.Ordinals, auth WriteAuth) (changed bool, err error) {
	return w.scale(ctx, auth, func(set *appsv1.StatefulSet) int { return replicasFor(set, desired) })
}

// replicasFor returns the replica count that includes all desired ordinals.
func replicasFor(set *appsv1.StatefulSet, desired roster.Ordinals) int {
	if len(desired) == 0 {
		return 0
	}
	return desired[len(desired)-1] + 1 - firstOrdinal(set)
}

// DryRunScale implements Workloads.
func (w *SingleStatefulSet) DryRunScale(ctx context.Context, desired roster.Ordinals) error {
	set, err := w.Get(ctx)
	if err != nil {
		return err
	}
	if err := checkScaleUp(set, replicasFor(set, desired)); err != nil {
		return err
	}
	return w.dryRunScale(ctx, set, replicasFor(set, desired))
}

// LastSetReplicas returns the replica count that Rollcall has set last. ok is false if it has never set one.
func LastSetReplicas(set *appsv1.StatefulSet) (replicas int, ok bool) {
	replicas, err := strconv.Atoi(set.Annotations[LastReplicasAnnotation])
	return replicas, err == nil
}

// Replicas returns spec.replicas, or Kubernetes' default of 1.
func Replicas(set *appsv1.StatefulSet) int {
	if set.Spec.Replicas == nil {
		return 1
	}
	return int(*set.Spec.Replicas)
}

// Pods returns the StatefulSet's pods by ordinal, including terminating pods. To save memory, their specs have only the
// fields that trimPodSpec keeps.
func (w *SingleStatefulSet) Pods(ctx context.Context, set *appsv1.StatefulSet) (map[int]*corev1.Pod, error) {
	pods := map[int]*corev1.Pod{}
	err := EachPod(ctx, w.clients, metav1.FormatLabelSelector(set.Spec.Selector), func(pod *corev1.Pod) {
		if ordinal, ok := roster.PodOrdinal(w.name, pod.Name); ok && metav1.IsControlledBy(pod, set) {
			pods[ordinal] = pod
		}
	})
	if err != nil {
		return nil, err
	}
	return pods, nil
}

// watchRestartDelay is the delay before a watch is restarted. Each watch ends at the client's request timeout.
const watchRestartDelay = time.Second

// WatchPods implements Workloads.
func (w *SingleStatefulSet) WatchPods(ctx context.Context) <-chan struct{} {
	changed := make(chan struct{}, 1)
	watchPods(ctx, w.clients, changed, func(ctx context.Context) (string, error) {
		set, err := w.Get(ctx)
		if err != nil {
			return "", err
		}
		return metav1.FormatLabelSelector(set.Spec.Selector), nil
	})
	return changed
}

// watchPods signals on changed whenever a pod that matches the selector changes, until ctx ends.
func watchPods(ctx context.Context, clients *kube.Clients, changed chan<- struct{}, selector func(context.Context) (string, error)) {
	go func() {
		for ctx.Err() == nil {
			labels, err := selector(ctx)
			var events watch.Interface
			if err == nil {
				events, err = clients.Kube.CoreV1().Pods(clients.Namespace).Watch(ctx, metav1.ListOptions{LabelSelector: labels})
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
			case <-time.After(watchRestartDelay):
			}
		}
	}()
}

// IsReady reports whether a pod is ready and not terminating.
func IsReady(pod *corev1.Pod) bool {
	return pod != nil && pod.DeletionTimestamp == nil && ReadyCondition(pod).Status == corev1.ConditionTrue
}

// ReadyCondition returns a pod's condition Ready; the zero value if it has none.
func ReadyCondition(pod *corev1.Pod) corev1.PodCondition { return condition(pod, corev1.PodReady) }

// StartedAt returns the latest start time of a pod's running containers, or zero if none is running.
func StartedAt(pod *corev1.Pod) (at time.Time) {
	for _, c := range pod.Status.ContainerStatuses {
		if r := c.State.Running; r != nil && r.StartedAt.After(at) {
			at = r.StartedAt.Time
		}
	}
	return at
}

// longestStart bounds StartDuration. Kubernetes records only when a pod last became ready, so a longer time usually comes from a later
// loss of readiness, or from the node's first sync.
const longestStart = 10 * time.Minute

// StartDuration returns how long a ready pod's init containers and node took to start; 0 if that is unknown.
func StartDuration(pod *corev1.Pod) time.Duration {
	if !IsReady(pod) || NodeContainerStatus(pod).State.Running == nil {
		return 0
	}
	duration := ReadyCondition(pod).LastTransitionTime.Sub(NodeContainerStatus(pod).State.Running.StartedAt.Time)
	for _, container := range pod.Status.InitContainerStatuses {
		if run := container.State.Terminated; run != nil {
			duration += run.FinishedAt.Sub(run.StartedAt.Time)
		}
	}
	if duration > longestStart {
		return 0
	}
	return max(0, duration)
}

// SetupTime returns how long a scheduled pod has waited for its volumes and its sandbox; 0 if that is unknown. After a restart
// of a container, the condition may be that of a later sandbox.
func SetupTime(pod *corev1.Pod) time.Duration {
	scheduled, setUp := condition(pod, corev1.PodScheduled), condition(pod, corev1.PodReadyToStartContainers)
	if scheduled.LastTransitionTime.IsZero() || setUp.Status != corev1.ConditionTrue || NodeContainerStatus(pod).RestartCount > 0 {
		return 0
	}
	return setUp.LastTransitionTime.Sub(scheduled.LastTransitionTime.Time)
}

// Scale sets spec.replicas with a fencing token, and reports whether the value has changed. It records the count in
// LastReplicasAnnotation, so that a later change by another writer can be detected.
func (w *statefulSet) Scale(ctx context.Context, replicas int, token int64, check func(context.Context) error) (changed bool, err error) {
	return w.scale(ctx, WriteAuth{Token: token, CheckLock: check}, func(*appsv1.StatefulSet) int { return replicas })
}

// scale is Scale with a count that is computed from the current StatefulSet.
func (w *statefulSet) scale(ctx context.Context, auth WriteAuth, desired func(*appsv1.StatefulSet) (replicas int)) (changed bool, err error) {
	var retained bool
	set, err := w.change(ctx, "scale", auth, func(set *appsv1.StatefulSet) (map[string]any, map[string]string) {
		replicas := desired(set)
		if lastSet, ok := LastSetReplicas(set); Replicas(set) == replicas && (!ok || lastSet == replicas) {
			return nil, nil
		}
		changed, retained = Replicas(set) != replicas, wouldDeleteClaims(set, replicas)
		annotations := map[string]string{LastReplicasAnnotation: strconv.Itoa(replicas)}
		if auth.holdGitOps {
			annotations = withHold(annotations, set, "")
		}
		return map[string]any{"replicas": replicas}, annotations
	})
	if err != nil || set == nil {
		return false, err
	}
	w.releaseReplicasOwnership(ctx, set, auth)
	if retained {
		w.releaseRetentionOwnership(ctx, set, auth)
	}
	return changed, nil
}

// change patches the fields and annotations that desired returns, like tokenCheckedObject.change. It returns an error for a
// change that the StatefulSet's Kubernetes operator would revert.
func (w *statefulSet) change(
	ctx context.Context, verb string, auth WriteAuth, desired func(*appsv1.StatefulSet) (spec map[string]any, annotations map[string]string),
) (*appsv1.StatefulSet, error) {
	return w.object().change(ctx, verb, auth, func(set *appsv1.StatefulSet) (map[string]any, map[string]string, error) {
		spec, annotations := desired(set)
		scales := spec["replicas"] != nil && spec["replicas"] != Replicas(set)
		if owner := controllerOf(set); owner != "" && (spec["template"] != nil || scales) {
			return nil, nil, OperatorOwnedError(w.name, owner)
		}
		retainClaims(set, spec)
		return spec, annotations, nil
	})
}

func (w *statefulSet) object() tokenCheckedObject[*appsv1.StatefulSet] {
	ns := w.clients.Namespace
	return tokenCheckedObject[*appsv1.StatefulSet]{
		roster.Workload{Kind: roster.StatefulSet, Name: w.name}, ns, w.Get, w.clients.Kube.AppsV1().StatefulSets(ns).Patch,
	}
}

// releaseReplicasOwnership removes Rollcall as the field manager of spec.replicas, so that a server-side apply of a
// manifest does not fail with a conflict.
//
// It does so only if the admission policy keep-replicas protects the field. Without that policy, the conflict is
// useful: nothing else keeps a manifest with an outdated count from stopping validators. An error is ignored, because
// it merely leaves the conflict in place.
func (w *statefulSet) releaseReplicasOwnership(ctx context.Context, set *appsv1.StatefulSet, auth WriteAuth) {
	_ = w.object().setManagers(ctx, set, auth, func(set *appsv1.StatefulSet) ([]metav1.ManagedFieldsEntry, bool) {
		// If the policy is active, it has copied this run's token into the annotation.
		if set.Annotations[KeepReplicasAnnotation] != strconv.FormatInt(auth.Token, 10) {
			return nil, false
		}
		return fieldmanager.ReleaseField(set.ManagedFields, "spec", "replicas")
	})
}

func (w *statefulSet) dryRunScale(ctx context.Context, set *appsv1.StatefulSet, replicas int) error {
	spec := map[string]any{"replicas": replicas}
	retainClaims(set, spec)
	patch, err := json.Marshal(map[string]any{"spec": spec})
	if err != nil {
		return err
	}
	return w.object().dryRunPatch(ctx, patch)
}
