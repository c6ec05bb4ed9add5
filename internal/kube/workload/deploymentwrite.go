package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the only code that writes Deployments. It must never let two pods run with the same consensus key.
//
// A ReplicaSet replaces a pod as soon as the pod is terminating, so Rollcall never deletes a Deployment's pod. Instead,
// every write that starts a pod changes RestartAnnotation in the template, which creates a new ReplicaSet. Under the
// Recreate strategy, the controller starts the new ReplicaSet only after the pods of all other ReplicaSets have ended.
// That holds even if Rollcall is killed, or the old pod's Kubernetes node is lost.
//
// A paused Deployment creates no ReplicaSet, so the same write resumes it. A later write pauses it again; see canPause.

// deploymentWrite is one write of a Deployment. The zero value writes nothing.
type deploymentWrite struct {
	// latest is the latest pod template after the write.
	latest *corev1.PodTemplateSpec
	// restartWith is the template of the pod that the write starts; nil if it starts none.
	restartWith *corev1.PodTemplateSpec
	pauses      bool
	replicas    *int
}

// hasLastingPod reports whether a node has a pod that is neither terminating nor about to be replaced.
func hasLastingPod(state NodeState) bool {
	return state.Pod != nil && state.Pod.DeletionTimestamp == nil && !state.HasUnobservedChange
}

// apply stages an update without restarting a pod, and returns the resulting revision. The next pod gets the update at once only if there
// is no pod to restart:
//   - The Deployment is scaled to zero.
//   - The strategy is PinTemplate, and the pod is already gone or being replaced.
func (w deployment) apply(ctx context.Context, update Update, auth WriteAuth) (revision string, err error) {
	err = w.write(ctx, "update", auth, time.Time{}, func(object *appsv1.Deployment, state NodeState) (deploymentWrite, error) {
		template, err := w.updatedTemplate(ctx, object, update)
		if err != nil {
			return deploymentWrite{}, err
		}
		revision = revisionOf(object.Name, template)
		restartsNothing := !state.ExpectsPod || (update.Strategy == PinTemplate && !hasLastingPod(state))
		switch pauses := update.Strategy == PauseRollout && state.CanPause; {
		case pauses:
			return deploymentWrite{latest: &template, pauses: true}, nil
		case revision != state.CurrentRevision && restartsNothing && restartBlockerOf(object) == nil:
			return deploymentWrite{latest: &template, restartWith: &template}, nil
		case revision != state.TemplateRevision:
			return deploymentWrite{latest: &template}, nil
		}
		return deploymentWrite{}, nil
	})
	return revision, err
}

// updatedTemplate returns the Deployment's pod template with an update applied.
func (w deployment) updatedTemplate(ctx context.Context, object *appsv1.Deployment, update Update) (_ corev1.PodTemplateSpec, err error) {
	view := deploymentAsStatefulSet(object)
	if update.BaseRevision != "" {
		if view.Spec.Template, err = RevisionTemplate(ctx, w.clients, update.BaseRevision); err != nil {
			return view.Spec.Template, err
		}
	}
	if patch := templatePatch(view, update); patch != nil {
		return patched(view.Spec.Template, patch)
	}
	return view.Spec.Template, nil
}

// recreate replaces a pod, and returns once that pod is terminating.
//
// Kubernetes may have replaced the pod already, for example after an eviction. If the new pod has the requested
// revision, nothing is left to do. But if the requested change is still staged, Kubernetes has created the
// new pod without it, so recreate restarts the new pod.
func (w deployment) recreate(ctx context.Context, replacement Replacement, auth WriteAuth) error {
	if err := replacement.recheck(ctx); err != nil {
		return err
	}
	err := w.write(ctx, "restart", auth, replacement.Deadline, func(d *appsv1.Deployment, state NodeState) (deploymentWrite, error) {
		oldPodIsReplaced := !hasLastingPod(state) || state.Pod.UID != replacement.Pod.UID
		switch _, latest := stagedChangeOf(d); {
		case replacement.Revision == state.CurrentRevision && oldPodIsReplaced:
			return deploymentWrite{}, nil
		case replacement.Revision == state.TemplateRevision:
			return deploymentWrite{latest: &latest, restartWith: &latest}, nil
		case replacement.Revision == state.CurrentRevision:
			current, err := RevisionTemplate(ctx, w.clients, state.CurrentRevision)
			return deploymentWrite{latest: &latest, restartWith: &current}, err
		case oldPodIsReplaced: // another writer's template has replaced the pod
			return deploymentWrite{}, nil
		}
		return deploymentWrite{}, fault.New(fault.Refused,
			"Deployment %s cannot create a pod with revision %s: its pod template has revision %s", w.name, replacement.Revision, state.TemplateRevision).
			WithAdvice("%s", remedy.RunCommandAgain)
	})
	if err != nil {
		return err
	}
	return backoff.Retry(ctx, backoff.Within(controllerTimeout, retry.NewConstant(100*time.Millisecond)), func(ctx context.Context) error {
		d, err := w.get(ctx)
		if err != nil {
			return err
		}
		if state, err := w.readNodeState(ctx, d); err != nil || !state.HasUnobservedChange {
			return err
		}
		return retry.RetryableError(fault.New(fault.TimedOut, "the controller of Deployment %s has not stopped pod %s", w.name, replacement.Pod.Name).
			WithAdvice("check that kube-controller-manager is running"))
	})
}

// scale sets the replicas. The next pod gets the latest template, as it does in a StatefulSet that was scaled to zero.
func (w deployment) scale(ctx context.Context, replicas int, auth WriteAuth) error {
	return w.write(ctx, "scale", auth, time.Time{}, func(object *appsv1.Deployment, state NodeState) (deploymentWrite, error) {
		if state.Replicas == replicas {
			return deploymentWrite{}, nil
		}
		_, latest := stagedChangeOf(object)
		return deploymentWrite{latest: &latest, restartWith: &latest, replicas: &replicas}, nil
	})
}

// write sends the patch that decide returns, with the fencing token of the network's lock (see WriteAuth). It fails if
// a nonzero deadline has passed. Afterwards it removes Rollcall as the field manager of the template and the pause.
func (w deployment) write(
	ctx context.Context, verb string, auth WriteAuth, deadline time.Time, decide func(*appsv1.Deployment, NodeState) (deploymentWrite, error),
) error {
	authWithDeadline := auth.withDeadline(deadline, "Deployment "+w.name+" was not restarted")
	object, err := w.object().change(ctx, verb, authWithDeadline, func(object *appsv1.Deployment) (map[string]any, map[string]string, error) {
		state, err := w.readNodeState(ctx, object)
		if err != nil {
			return nil, nil, err
		}
		edit, err := decide(object, state)
		if err != nil || edit == (deploymentWrite{}) {
			return nil, nil, err
		}
		// The patch applies only to this resource version, so the Deployment cannot become unsafe to restart between
		// this check and the write.
		if blocker := restartBlockerOf(object); blocker != nil && edit.restartWith != nil && (state.ExpectsPod || state.Pod != nil) {
			return nil, nil, blocker
		}
		return edit.patch(object, fmt.Sprintf("%d-%d", auth.Token, object.Generation))
	})
	if err != nil || object == nil {
		return err
	}
	return w.object().setManagers(ctx, object, auth, func(object *appsv1.Deployment) ([]metav1.ManagedFieldsEntry, bool) {
		return fieldmanager.ReleaseSubtrees(object.ManagedFields, []string{"spec", "template"}, []string{"spec", "paused"})
	})
}

// patch returns the spec and the annotations of a write. restartID is a value that RestartAnnotation has never had.
func (e deploymentWrite) patch(object *appsv1.Deployment, restartID string) (spec map[string]any, annotations map[string]string, _ error) {
	spec, inSpec := map[string]any{}, object.Spec.Template
	switch {
	case e.restartWith != nil:
		inSpec, spec["paused"] = *e.restartWith, nil
	case e.pauses, object.Spec.Paused:
		inSpec, spec["paused"] = *e.latest, true
	}
	if e.replicas != nil {
		spec["replicas"] = *e.replicas
	}
	annotation, err := stagedAnnotationFor(object, inSpec, *e.latest)
	if err != nil {
		return nil, nil, err
	}
	difference, err := templateDifference(object.Spec.Template, inSpec)
	if err != nil {
		return nil, nil, err
	}
	template := map[string]any{}
	if err = utiljson.Unmarshal(difference, &template); err == nil && e.restartWith != nil {
		err = unstructured.SetNestedField(template, restartID, "metadata", "annotations", RestartAnnotation)
	}
	spec["template"] = template
	return spec, map[string]string{StagedAnnotation: annotation}, err
}

func (w deployment) dryRunRestart(ctx context.Context) error {
	return w.object().dryRunPatch(ctx, fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%q:"check"}}}}}`, RestartAnnotation))
}

func (w deployment) object() tokenCheckedObject[*appsv1.Deployment] {
	ns := w.clients.Namespace
	return tokenCheckedObject[*appsv1.Deployment]{
		roster.Workload{Kind: roster.Deployment, Name: w.name}, ns, w.get, w.clients.Kube.AppsV1().Deployments(ns).Patch,
	}
}
