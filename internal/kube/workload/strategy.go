package workload

import (
	"context"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
)

// The update strategy decides which revision a recreated pod gets. Below a partition that is
// status.currentRevision, which advances only when every replica is updated and ready. With
// OnDelete it is status.updateRevision, the revision of the pod template.
//
// Rollcall pauses rollouts with a partition above every ordinal, because the StatefulSet
// controller checks readiness and not signatures. It switches to OnDelete while pods must get
// the template. An OnDelete that the StatefulSet's owner chose is never changed.

// pausePartition is a partition above the ordinal of every validator.
const pausePartition = 1000

// OverrideAnnotation marks a StatefulSet whose OnDelete strategy Rollcall has set. Its value is
// an Override.
const OverrideAnnotation = "rollcall.dev/on-delete"

// pinnedFromAnnotation holds the status.currentRevision at the time of a Pin: the revision that must not run again.
const pinnedFromAnnotation = "rollcall.dev/pinned-from"

// Override is the reason why Rollcall has set OnDelete.
type Override string

const (
	// OverrideRestart lasts until the replacement of a deleted pod exists.
	OverrideRestart Override = "restart"
	// OverridePinned lasts until every replica is updated and ready: status.currentRevision must
	// not run again.
	OverridePinned Override = "pinned"
)

func onDelete(s *appsv1.StatefulSet) bool {
	return s.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
}

// partition is the number of pods that are created from status.currentRevision.
func partition(s *appsv1.StatefulSet) int {
	if r := s.Spec.UpdateStrategy.RollingUpdate; !onDelete(s) && r != nil && r.Partition != nil {
		return int(*r.Partition)
	}
	return 0
}

// paused reports whether a template change restarts no pod.
func paused(s *appsv1.StatefulSet) bool { return onDelete(s) || partition(s) >= pausePartition }

// nextRevision is the revision that the pod at an index, counted from the first ordinal, gets
// when it is recreated.
func nextRevision(s *appsv1.StatefulSet, index int) string {
	if index < partition(s) {
		return s.Status.CurrentRevision
	}
	return s.Status.UpdateRevision
}

// override returns why Rollcall has set OnDelete; empty if it has not.
func override(s *appsv1.StatefulSet) Override {
	if !onDelete(s) {
		return ""
	}
	writers := fieldmanager.Writers(s.ManagedFields, "spec", "updateStrategy", "type")
	marked := Override(s.Annotations[OverrideAnnotation])
	chose := func(w fieldmanager.Writer) bool {
		// These tools copy the live value of an ignored field into their apply, and so become its manager.
		copyStatefulSet := marked != "" && (w.Name == fieldmanager.Flux || w.Name == fieldmanager.ArgoCD)
		return w.Kind != fieldmanager.Run && !copyStatefulSet
	}
	if slices.ContainsFunc(writers, chose) {
		return "" // the owner has applied OnDelete since
	}
	if marked != "" {
		return marked
	}
	if len(writers) > 0 {
		return OverrideRestart // left by a release that wrote no annotation
	}
	return ""
}

// rolledOut reports whether every replica is updated and ready. Older controllers do not advance
// status.currentRevision under OnDelete, so the revisions cannot be compared.
func rolledOut(s *appsv1.StatefulSet) bool {
	n := int32(Replicas(s))
	return observed(s) && s.Status.Replicas == n && s.Status.UpdatedReplicas == n && s.Status.ReadyReplicas == n
}

// rolledOutSincePin reports whether a pinned StatefulSet has been rolled out, although its template may have been
// edited since. Keeping OnDelete would then only give that untested template to every recreated pod.
func rolledOutSincePin(s *appsv1.StatefulSet) bool {
	return pinIsStale(s) && observed(s) && s.Status.CurrentReplicas == s.Status.Replicas
}

func pinIsStale(s *appsv1.StatefulSet) bool {
	from := s.Annotations[pinnedFromAnnotation]
	return from != "" && from != s.Status.CurrentRevision
}

func observed(s *appsv1.StatefulSet) bool { return s.Status.ObservedGeneration >= s.Generation }

// strategyFor returns the spec fields and annotations that set OnDelete with a reason, or the partition if reason is
// empty. It returns nil if there is nothing to write. newTemplate is true if the same write changes the template.
func strategyFor(s *appsv1.StatefulSet, reason Override, newTemplate bool) (map[string]any, map[string]string) {
	unmark := map[string]string{OverrideAnnotation: "", pinnedFromAnnotation: ""}
	mark := map[string]string{OverrideAnnotation: string(reason), pinnedFromAnnotation: ""}
	if reason == OverridePinned {
		mark[pinnedFromAnnotation] = s.Status.CurrentRevision
	}
	current := override(s)
	staysPinned := current == OverridePinned && reason == current
	hasPendingTemplate := newTemplate || s.Status.CurrentRevision != s.Status.UpdateRevision
	switch {
	case staysPinned && pinIsStale(s) && hasPendingTemplate:
		return map[string]any{}, mark
	case onDelete(s) && current == "" && !control.Disabled("respect-on-delete"), current == reason && paused(s):
		if current == "" && s.Annotations[OverrideAnnotation] != "" {
			return map[string]any{}, unmark
		}
		return nil, nil
	case reason != "":
		return map[string]any{"updateStrategy": map[string]any{"type": appsv1.OnDeleteStatefulSetStrategyType, "rollingUpdate": nil}}, mark
	}
	return map[string]any{"updateStrategy": map[string]any{
		"type": appsv1.RollingUpdateStatefulSetStrategyType, "rollingUpdate": map[string]int{"partition": pausePartition},
	}}, mark
}

// controllerLimit is how long the StatefulSet controller may take to observe a change.
const controllerLimit = time.Minute

// awaitObserved returns the StatefulSet once its status describes its spec.
func (w *statefulSet) awaitObserved(ctx context.Context) (*appsv1.StatefulSet, error) {
	backoff := retry.WithMaxDuration(controllerLimit, retry.NewConstant(50*time.Millisecond))
	return retry.DoValue(ctx, backoff, func(ctx context.Context) (*appsv1.StatefulSet, error) {
		s, err := w.Get(ctx)
		if err != nil || observed(s) {
			return s, err
		}
		return nil, retry.RetryableError(fault.New(fault.TimedOut,
			"the controller of StatefulSet %s has not observed generation %d", w.name, s.Generation).
			Hint("check that kube-controller-manager is running"))
	})
}
