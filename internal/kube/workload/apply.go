package workload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the only code that writes a StatefulSet's pod template and update strategy. Rollcall keeps rollouts
// paused, so a new template restarts no pod. There are two ways to pause, which differ in what a deleted pod gets:
//   - With a partition above all ordinals, the pod returns with the old revision, status.currentRevision.
//   - With the strategy OnDelete, the pod returns with the latest template. If Rollcall keeps OnDelete until all pods
//     have that template, the template is said to be pinned.

// Update is a change of one StatefulSet or Deployment. Applying it restarts no pod.
type Update struct {
	// Ordinal identifies the workload, by the ordinal of any chain node that it runs.
	Ordinal int
	// BaseRevision is an earlier revision, or empty. Its pod template replaces the current template before the other
	// changes are applied.
	BaseRevision string
	// Image, unless it is empty, replaces the chain node's current image in every container that uses that image.
	Image string
	// HaltHeight is the height at which the node must stop. A value of 0 removes the setting, and nil leaves it
	// unchanged.
	HaltHeight *int64
	// HaltVariable is the environment variable from which the chain binary reads HaltHeight, if HaltHeight is positive.
	// It is empty for a node that runs the wrapper rollcall-node, which has a fixed variable.
	HaltVariable string
	// Volume is merged into the template's volume of the same name. It cannot be combined with BaseRevision.
	Volume   *corev1.Volume
	Strategy Strategy
}

// Strategy decides which revision a pod gets if it is deleted or evicted. If the user, and not Rollcall, has set the
// StatefulSet to OnDelete, every Strategy leaves that setting in place.
type Strategy int

const (
	// KeepStrategy leaves the update strategy unchanged, unless the change of the template would restart pods. In that
	// case the rollout is paused.
	KeepStrategy Strategy = iota
	// PauseRollout sets a partition above all ordinals, so that a recreated pod gets status.currentRevision. An earlier
	// PinTemplate stays in effect until every pod has the pinned template. A Deployment is paused, unless it is replacing its pod.
	PauseRollout
	// PinTemplate sets the OnDelete strategy, so that a recreated pod gets the latest template. This is called a pin.
	// In a Deployment, it affects only a pod that is already gone.
	PinTemplate
)

// Apply implements Workloads.
func (w commonWorkloads) Apply(ctx context.Context, updates []Update, auth WriteAuth) (map[int]string, error) {
	updateByWorkload := map[roster.Workload]Update{}
	for _, update := range slices.Backward(updates) { // backward, so that the first update of a workload wins
		if w.layout.HasPodTemplate(update.Ordinal) {
			updateByWorkload[w.layout.Workload(update.Ordinal)] = update
		}
	}
	var mutex sync.Mutex
	revisions := map[int]string{}
	owners := slices.SortedFunc(maps.Keys(updateByWorkload), roster.Workload.Compare)
	errs := concurrent.Map(owners, maxConcurrentWorkloads, func(owner roster.Workload) error {
		update := updateByWorkload[owner]
		revision, err := w.applyTo(ctx, owner.Kind, update, auth)
		if err == nil {
			mutex.Lock()
			defer mutex.Unlock()
			revisions[update.Ordinal] = revision
		}
		return err
	})
	return revisions, errors.Join(errs...)
}

func (w commonWorkloads) applyTo(ctx context.Context, kind roster.Kind, update Update, auth WriteAuth) (revision string, _ error) {
	if kind == roster.Deployment {
		return w.deployment(update.Ordinal).apply(ctx, update, auth)
	}
	s, err := w.statefulSetFor(update.Ordinal).apply(ctx, update, auth)
	if err != nil {
		return "", err
	}
	return s.Status.UpdateRevision, nil
}

func (w *statefulSet) apply(ctx context.Context, update Update, auth WriteAuth) (*appsv1.StatefulSet, error) {
	base, err := w.baseTemplate(ctx, update)
	// PauseRollout ends a pin only if all pods are updated. That is read from the status, so wait until the status is
	// up to date.
	if err == nil && update.Strategy == PauseRollout {
		_, err = w.awaitObserved(ctx)
	}
	if err != nil {
		return nil, err
	}
	onlyRestores := update.BaseRevision != "" && update.Image == "" && update.HaltHeight == nil
	var expectedGeneration int64 // the StatefulSet's generation after this write
	var endsPin bool
	set, err := w.write(ctx, auth, func(set *appsv1.StatefulSet) (edit statefulSetWrite) {
		edit.template = base
		// The whole template need not be replaced if there is no base revision, or if the StatefulSet already has it.
		if base == nil || isStatusCurrent(set) && set.Status.UpdateRevision == update.BaseRevision {
			edit.template = templatePatch(set, update)
		}
		expectedGeneration = set.Generation
		if edit.template != nil {
			expectedGeneration++
		}
		edit.strategy, endsPin = strategyToWrite(set, update.Strategy)
		edit.restoresRevision = onlyRestores
		return edit
	})
	switch {
	case err != nil:
		return nil, err
	// The write has restored BaseRevision, but the StatefulSet now reports another revision. That alone is no error,
	// because Kubernetes may give a restored template a new revision name. It is an error if the generation is also
	// higher than this write made it, because another writer has then edited the StatefulSet.
	case onlyRestores && set.Status.UpdateRevision != update.BaseRevision && set.Generation > expectedGeneration:
		return nil, fault.New(fault.Transient, "another writer has replaced the restored pod template of StatefulSet %s", w.name).
			WithAdvice("suspend the tool that manages that StatefulSet, or %s in its manifest; then %s",
				remedy.FixTemplate.WithText("revert the template"), remedy.RunCommandAgain)
	// The write has replaced the pin with a partition, because all pods were updated and ready. The controller should
	// now have advanced status.currentRevision to the new revision. It has not done so if a pod stopped in the
	// meantime. Under the partition, that pod would be recreated with the old revision, so pin again.
	case endsPin && set.Status.CurrentRevision != set.Status.UpdateRevision:
		return w.apply(ctx, Update{Strategy: PinTemplate}, auth)
	}
	return set, nil
}

// strategyToWrite converts a Strategy to the value of statefulSetWrite.strategy. unpins is true if that value ends a
// pin.
func strategyToWrite(set *appsv1.StatefulSet, strategy Strategy) (_ *OnDeleteReason, unpins bool) {
	// A pin stays until all pods are updated. Suppose that an upgraded node has migrated its data, and its pod is then
	// evicted. Without the pin, the pod would return with the previous binary, which might not work on the migrated
	// data.
	switch pinned := onDeleteReasonOf(set) == OnDeleteForPin && !rolledOutSincePin(set); {
	case strategy == PinTemplate && !guardswitch.DisabledByTest("pin-revision"):
		return new(OnDeleteForPin), false
	case strategy == KeepStrategy, pinned && !isRolledOut(set):
		return nil, false
	default:
		return new(OnDeleteReason("")), pinned
	}
}

// statefulSetWrite is one write of a StatefulSet. The zero value writes nothing.
type statefulSetWrite struct {
	template         map[string]any  // a strategic merge patch
	strategy         *OnDeleteReason // nil keeps the strategy, "" sets the partition, and any other value sets OnDelete
	restoresRevision bool            // the template is that of an earlier revision
}

// withGitOpsHold adds HoldAnnotation to a write that pins a template, so that a GitOps tool does not replace that
// template. If the write is a rollback, the annotation records the revision that is rolled back. A write without a
// template keeps the recorded revision.
func (e statefulSetWrite) withGitOpsHold(set *appsv1.StatefulSet, annotations map[string]string) map[string]string {
	switch {
	case e.strategy == nil || *e.strategy != OnDeleteForPin:
		return annotations
	case e.template == nil:
		return withHold(annotations, set, gitOpsOf(set).RolledBackRevision())
	case e.restoresRevision:
		return withHold(annotations, set, set.Status.UpdateRevision)
	}
	return withHold(annotations, set, "")
}

// write applies the edit that decide returns for the current StatefulSet. It changes the template, the strategy and
// their annotations in a single patch. With separate patches, there would be a gap in which a pod could be recreated or
// a GitOps tool could apply its template again.
//
// write waits until the controller has observed the change, and then removes Rollcall as the field manager of the
// written fields.
func (w *statefulSet) write(ctx context.Context, auth WriteAuth, decide func(*appsv1.StatefulSet) statefulSetWrite) (*appsv1.StatefulSet, error) {
	var edit statefulSetWrite
	_, err := w.change(ctx, "update", auth, func(set *appsv1.StatefulSet) (spec map[string]any, annotations map[string]string) {
		edit = decide(set)
		// If the rollout is not paused, for example because an applied manifest has removed the partition, the new
		// template would restart pods. So set the partition in the same patch.
		if edit.strategy == nil && edit.template != nil && !isRolloutPaused(set) {
			edit.strategy = new(OnDeleteReason(""))
		}
		if edit.strategy != nil {
			spec, annotations = strategyPatch(set, *edit.strategy, edit.template != nil)
		}
		if edit.template != nil {
			merged := map[string]any{"template": edit.template}
			maps.Copy(merged, spec)
			spec = merged
		}
		return spec, edit.withGitOpsHold(set, annotations)
	})
	if err != nil {
		return nil, err
	}
	set, err := w.awaitObserved(ctx)
	if err != nil {
		return nil, err
	}
	return set, w.releaseOwnership(ctx, set, edit.restoresRevision, auth)
}
