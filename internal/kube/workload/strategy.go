package workload

import (
	"context"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
)

// The update strategy of a StatefulSet decides which revision a recreated pod gets. A pod below the partition gets
// status.currentRevision, which advances only when every replica is updated and ready. With OnDelete, a pod gets
// status.updateRevision, the revision of the pod template.
//
// Rollcall pauses rollouts with a partition above every ordinal, because the StatefulSet controller checks readiness
// and not signatures. Rollcall switches to OnDelete while a recreated pod must get the newest template. It may leave
// OnDelete in place after a restart, so that a lost pod cannot return to the previous revision. Such a StatefulSet is
// called pinned. Rollcall never changes an OnDelete that the user chose.

// pausePartition is a partition above the ordinal of every validator.
const pausePartition = 1000

// OnDeleteAnnotation marks a StatefulSet whose OnDelete strategy Rollcall has set. Its value is an OnDeleteReason.
const OnDeleteAnnotation = "rollcall.dev/on-delete"

// pinnedFromAnnotation holds the status.currentRevision at the time when the StatefulSet was pinned. That revision must
// not run again.
const pinnedFromAnnotation = "rollcall.dev/pinned-from"

// OnDeleteReason is the reason why Rollcall has set OnDelete.
type OnDeleteReason string

const (
	// OnDeleteForRestart lasts until the replacement of a deleted pod exists.
	OnDeleteForRestart OnDeleteReason = "restart"
	// OnDeleteForPin lasts until every replica is updated and ready, because status.currentRevision must not run again.
	OnDeleteForPin OnDeleteReason = "pinned"
)

func usesOnDelete(set *appsv1.StatefulSet) bool {
	return set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
}

// partition is the number of pods that are created from status.currentRevision.
func partition(set *appsv1.StatefulSet) int {
	if r := set.Spec.UpdateStrategy.RollingUpdate; !usesOnDelete(set) && r != nil && r.Partition != nil {
		return int(*r.Partition)
	}
	return 0
}

// isRolloutPaused reports whether a template change restarts no pod.
func isRolloutPaused(set *appsv1.StatefulSet) bool {
	return usesOnDelete(set) || partition(set) >= pausePartition
}

// nextRevision is the revision that the pod at an index, counted from the first ordinal, gets
// when it is recreated.
func nextRevision(set *appsv1.StatefulSet, index int) string {
	if index < partition(set) {
		return set.Status.CurrentRevision
	}
	return set.Status.UpdateRevision
}

// onDeleteReasonOf returns why Rollcall has set OnDelete; empty if it has not.
func onDeleteReasonOf(set *appsv1.StatefulSet) OnDeleteReason {
	if !usesOnDelete(set) {
		return ""
	}
	writers := fieldmanager.Writers(set.ManagedFields, "spec", "updateStrategy", "type")
	annotated := OnDeleteReason(set.Annotations[OnDeleteAnnotation])
	choseOnDelete := func(w fieldmanager.Writer) bool {
		// If Flux or Argo CD is configured to ignore a field, it copies the field's live value into its apply. It then
		// becomes a manager of the field, although the value OnDelete came from Rollcall.
		copiedLiveValue := annotated != "" && (w.Name == fieldmanager.Flux || w.Name == fieldmanager.ArgoCD)
		return w.Kind != fieldmanager.KindRollcall && !copiedLiveValue
	}
	if slices.ContainsFunc(writers, choseOnDelete) {
		return "" // the user has set OnDelete, possibly after Rollcall did
	}
	if annotated != "" {
		return annotated
	}
	if len(writers) > 0 {
		return OnDeleteForRestart // only Rollcall has written the field, but the annotation is missing
	}
	return ""
}

// isRolledOut reports whether every replica is updated and ready. It counts replicas instead of comparing revisions,
// because older controllers do not advance status.currentRevision under OnDelete.
func isRolledOut(set *appsv1.StatefulSet) bool {
	n := int32(Replicas(set))
	return isStatusCurrent(set) && set.Status.Replicas == n && set.Status.UpdatedReplicas == n && set.Status.ReadyReplicas == n
}

// rolledOutSincePin reports whether all pods of a pinned StatefulSet have reached a newer revision than the one from
// before the pin.
//
// Suppose that the pin protects the update from revision A to B. All pods reach B, and a user then edits the template
// to C. isRolledOut is false, because no pod has C. But the pin is no longer needed, because no pod can return to A.
// Keeping OnDelete would only give the untested revision C to every recreated pod. So this function returns true.
func rolledOutSincePin(set *appsv1.StatefulSet) bool {
	return hasAdvancedSincePin(set) && isStatusCurrent(set) && set.Status.CurrentReplicas == set.Status.Replicas
}

// hasAdvancedSincePin reports whether status.currentRevision has advanced since the StatefulSet was pinned.
func hasAdvancedSincePin(set *appsv1.StatefulSet) bool {
	from := set.Annotations[pinnedFromAnnotation]
	return from != "" && from != set.Status.CurrentRevision
}

// isStatusCurrent reports whether the controller has observed the latest spec.
func isStatusCurrent(set *appsv1.StatefulSet) bool {
	return set.Status.ObservedGeneration >= set.Generation
}

// strategyPatch returns the spec fields and annotations that set OnDelete with a reason, or the partition if reason is
// empty. It returns nil if there is nothing to write. newTemplate is true if the same write changes the template.
func strategyPatch(set *appsv1.StatefulSet, reason OnDeleteReason, newTemplate bool) (map[string]any, map[string]string) {
	clearedAnnotations := map[string]string{OnDeleteAnnotation: "", pinnedFromAnnotation: ""}
	newAnnotations := map[string]string{OnDeleteAnnotation: string(reason), pinnedFromAnnotation: ""}
	if reason == OnDeleteForPin {
		newAnnotations[pinnedFromAnnotation] = set.Status.CurrentRevision
	}
	current := onDeleteReasonOf(set)
	staysPinned := current == OnDeleteForPin && reason == current
	hasPendingTemplate := newTemplate || set.Status.CurrentRevision != set.Status.UpdateRevision
	switch {
	// The earlier pin has served its purpose, and the StatefulSet is pinned again for a newer template. Only
	// pinnedFromAnnotation changes.
	case staysPinned && hasAdvancedSincePin(set) && hasPendingTemplate:
		return map[string]any{}, newAnnotations
	// Keep the strategy if the user has chosen OnDelete, or if it is already the requested strategy. Only remove
	// annotations that are left over from an earlier OnDelete of Rollcall.
	case usesOnDelete(set) && current == "" && !guardswitch.DisabledByTest("respect-on-delete"), current == reason && isRolloutPaused(set):
		if current == "" && set.Annotations[OnDeleteAnnotation] != "" {
			return map[string]any{}, clearedAnnotations
		}
		return nil, nil
	case reason != "":
		return map[string]any{"updateStrategy": map[string]any{"type": appsv1.OnDeleteStatefulSetStrategyType, "rollingUpdate": nil}}, newAnnotations
	}
	return map[string]any{"updateStrategy": map[string]any{
		"type": appsv1.RollingUpdateStatefulSetStrategyType, "rollingUpdate": map[string]int{"partition": pausePartition},
	}}, newAnnotations
}

// controllerTimeout is how long the StatefulSet controller may take to observe a change.
const controllerTimeout = time.Minute

// awaitObserved returns the StatefulSet once its status describes its spec.
func (w *statefulSet) awaitObserved(ctx context.Context) (*appsv1.StatefulSet, error) {
	waits := backoff.Within(controllerTimeout, retry.NewConstant(50*time.Millisecond))
	return backoff.RetryValue(ctx, waits, func(ctx context.Context) (*appsv1.StatefulSet, error) {
		set, err := w.Get(ctx)
		if err != nil || isStatusCurrent(set) {
			return set, err
		}
		return nil, retry.RetryableError(fault.New(fault.TimedOut,
			"the controller of StatefulSet %s has not observed generation %d", w.name, set.Generation).
			WithAdvice("check that kube-controller-manager is running"))
	})
}
