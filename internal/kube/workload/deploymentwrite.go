package workload

import (
	"context"
	"encoding/json"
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

// deploymentWrite is one write of a Deployment. The zero value writes nothing.
type deploymentWrite struct {
	// stagedChange is a template change to store in StagedAnnotation, where it waits for the next restart. If restart is
	// true, it is written to the pod template instead.
	stagedChange *stagedChange
	restart      bool
	replicas     *int
}

// hasLastingPod reports whether a node has a pod that is neither terminating nor about to be replaced.
func hasLastingPod(state NodeState) bool {
	return state.Pod != nil && state.Pod.DeletionTimestamp == nil && !state.HasUnobservedChange
}

// apply records an update without restarting a pod, and returns the resulting revision. Editing a Deployment's pod
// template normally restarts its pod, so apply stages the update: it stores it in StagedAnnotation until the next
// restart. It edits the template directly only if there is no pod to restart:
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
		writeTemplate := revision != state.CurrentRevision && restartsNothing && restartBlockerOf(object) == nil
		if revision == state.TemplateRevision && !writeTemplate {
			return deploymentWrite{}, nil
		}
		change, err := newStagedChange(object, template)
		return deploymentWrite{stagedChange: &change, restart: writeTemplate}, err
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
// revision, nothing is left to do. But if the requested change is still in StagedAnnotation, Kubernetes has created the
// new pod without it, so recreate restarts the new pod.
func (w deployment) recreate(ctx context.Context, replacement Replacement, auth WriteAuth) error {
	if err := replacement.recheck(ctx); err != nil {
		return err
	}
	err := w.write(ctx, "restart", auth, replacement.Deadline, func(d *appsv1.Deployment, state NodeState) (deploymentWrite, error) {
		oldPodIsReplaced := !hasLastingPod(state) || state.Pod.UID != replacement.Pod.UID
		switch change, _ := stagedChangeOf(d); {
		// CurrentRevision is the Deployment's actual template, and TemplateRevision includes the staged change.
		case replacement.Revision == state.CurrentRevision && oldPodIsReplaced:
			return deploymentWrite{}, nil
		case replacement.Revision == state.CurrentRevision:
			return deploymentWrite{restart: true}, nil
		case replacement.Revision == state.TemplateRevision:
			return deploymentWrite{stagedChange: &change, restart: true}, nil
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

// scale sets the replicas. It also writes a staged change to the pod template, so that the next pod gets the latest
// template, as it does in a StatefulSet that was scaled to zero.
func (w deployment) scale(ctx context.Context, replicas int, auth WriteAuth) error {
	return w.write(ctx, "scale", auth, time.Time{}, func(object *appsv1.Deployment, state NodeState) (deploymentWrite, error) {
		if state.Replicas == replicas {
			return deploymentWrite{}, nil
		}
		change, _ := stagedChangeOf(object)
		return deploymentWrite{stagedChange: &change, restart: true, replicas: &replicas}, nil
	})
}

// write sends the patch that decide returns, with the fencing token of the network's lock (see WriteAuth). It fails if
// a nonzero deadline has passed. Afterwards it removes Rollcall as the field manager of the template.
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
		if blocker := restartBlockerOf(object); blocker != nil && edit.restart && (state.ExpectsPod || state.Pod != nil) {
			return nil, nil, blocker
		}
		return edit.patch(fmt.Sprintf("%d-%d", auth.Token, object.Generation))
	})
	if err != nil || object == nil {
		return err
	}
	return w.object().setManagers(ctx, object, auth, func(object *appsv1.Deployment) ([]metav1.ManagedFieldsEntry, bool) {
		return fieldmanager.ReleaseSubtrees(object.ManagedFields, []string{"spec", "template"})
	})
}

// patch returns the spec and the annotations of a write. restartID is a value that RestartAnnotation has never had.
func (e deploymentWrite) patch(restartID string) (spec map[string]any, annotations map[string]string, err error) {
	spec, annotations, template := map[string]any{}, map[string]string{}, map[string]any{}
	if e.replicas != nil {
		spec["replicas"] = *e.replicas
	}
	if e.stagedChange != nil {
		var value []byte
		switch {
		case e.stagedChange.FromRevision == "": // no change is staged; value stays empty, which removes the annotation
		case e.restart:
			err = utiljson.Unmarshal(e.stagedChange.Patch, &template)
		default:
			value, err = json.Marshal(e.stagedChange)
		}
		annotations[StagedAnnotation] = string(value)
	}
	if e.restart && err == nil {
		spec["template"], err = template, unstructured.SetNestedField(template, restartID, "metadata", "annotations", RestartAnnotation)
	}
	return spec, annotations, err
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
