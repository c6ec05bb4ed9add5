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

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the only writer of Deployments.
//
// A ReplicaSet replaces a pod as soon as it is terminating, so Rollcall never deletes that pod. Under Recreate,
// the Deployment controller starts a ReplicaSet only when the pods of all others have ended. So every write that
// leads to a pod changes RestartAnnotation, and thus asks for a new ReplicaSet. Kubernetes then keeps the pods
// apart, whether the run is killed or the old pod's Kubernetes node is lost.

// deploymentWrite is one write of a Deployment. The zero value writes nothing.
type deploymentWrite struct {
	// change replaces the staged change. With restart, it is written to the pod template instead.
	change   *staged
	restart  bool
	replicas *int
}

// podStays reports whether a node has a pod that is neither terminating nor about to be replaced.
func podStays(u Unit) bool { return u.Pod != nil && u.Pod.DeletionTimestamp == nil && !u.Unobserved }

// apply stores a plan in StagedAnnotation, and returns the resulting revision. It writes the pod template directly if
// that restarts nothing: if the Deployment is scaled to zero, or if the plan is a Pin and no pod stays.
func (w deployment) apply(ctx context.Context, p SetPlan, c Change) (revision string, err error) {
	err = w.write(ctx, "update", c, time.Time{}, func(d *appsv1.Deployment, u Unit) (deploymentWrite, error) {
		template, err := w.planned(ctx, d, p)
		if err != nil {
			return deploymentWrite{}, err
		}
		revision = revisionOf(d.Name, template)
		restartsNothing := !u.Asked || (p.Strategy == Pin && !podStays(u))
		direct := revision != u.Current && restartsNothing && obstacleOf(d) == nil
		if revision == u.Template && !direct {
			return deploymentWrite{}, nil
		}
		change, err := stage(d, template)
		return deploymentWrite{change: &change, restart: direct}, err
	})
	return revision, err
}

// planned returns the pod template that a plan asks for.
func (w deployment) planned(ctx context.Context, d *appsv1.Deployment, p SetPlan) (_ corev1.PodTemplateSpec, err error) {
	view := viewOf(d)
	if p.Base != "" {
		if view.Spec.Template, err = RevisionTemplate(ctx, w.clients, p.Base); err != nil {
			return view.Spec.Template, err
		}
	}
	if patch := templatePatch(view, p); patch != nil {
		return patched(view.Spec.Template, patch)
	}
	return view.Spec.Template, nil
}

// recreate replaces a pod, and returns once that pod is terminating. If the pod was already replaced, its successor
// stays, unless it lacks the requested revision: Kubernetes itself never applies a staged change.
func (w deployment) recreate(ctx context.Context, r Replacement, c Change) error {
	if err := r.recheck(ctx); err != nil {
		return err
	}
	err := w.write(ctx, "restart", c, r.Deadline, func(d *appsv1.Deployment, u Unit) (deploymentWrite, error) {
		switch change, _ := stagedOn(d); {
		case r.Revision == u.Current && (!podStays(u) || u.Pod.UID != r.Pod.UID):
			return deploymentWrite{}, nil
		case r.Revision == u.Current:
			return deploymentWrite{restart: true}, nil
		case r.Revision == u.Template:
			return deploymentWrite{change: &change, restart: true}, nil
		case !podStays(u) || u.Pod.UID != r.Pod.UID: // another writer's template has replaced the pod
			return deploymentWrite{}, nil
		}
		return deploymentWrite{}, fault.New(fault.Refused,
			"Deployment %s cannot create a pod with revision %s: its pod template has revision %s", w.name, r.Revision, u.Template).
			Hint("%s", remedy.CommandAgain)
	})
	if err != nil {
		return err
	}
	return retry.Do(ctx, retry.WithMaxDuration(controllerLimit, retry.NewConstant(100*time.Millisecond)), func(ctx context.Context) error {
		d, err := w.get(ctx)
		if err != nil {
			return err
		}
		if u, err := w.read(ctx, d); err != nil || !u.Unobserved {
			return err
		}
		return retry.RetryableError(fault.New(fault.TimedOut, "the controller of Deployment %s has not stopped pod %s", w.name, r.Pod.Name).
			Hint("check that kube-controller-manager is running"))
	})
}

// scale sets the replicas. Like a StatefulSet, a stopped Deployment has only its pending template.
func (w deployment) scale(ctx context.Context, replicas int, c Change) error {
	return w.write(ctx, "scale", c, time.Time{}, func(d *appsv1.Deployment, u Unit) (deploymentWrite, error) {
		if u.Replicas == replicas {
			return deploymentWrite{}, nil
		}
		change, _ := stagedOn(d)
		return deploymentWrite{change: &change, restart: true, replicas: &replicas}, nil
	})
}

// write sends one patch with the fencing token, unless a nonzero deadline has passed. It then removes Rollcall as the
// field manager of the template.
func (w deployment) write(
	ctx context.Context, verb string, c Change, deadline time.Time, to func(*appsv1.Deployment, Unit) (deploymentWrite, error),
) error {
	inTime := c.before(deadline, "Deployment "+w.name+" was not restarted")
	d, err := w.object().change(ctx, verb, inTime, func(d *appsv1.Deployment) (map[string]any, map[string]string, error) {
		u, err := w.read(ctx, d)
		if err != nil {
			return nil, nil, err
		}
		e, err := to(d, u)
		if err != nil || e == (deploymentWrite{}) {
			return nil, nil, err
		}
		// The patch applies only to this resource version, so the strategy cannot change in between.
		if obstacle := obstacleOf(d); obstacle != nil && e.restart && (u.Asked || u.Pod != nil) {
			return nil, nil, obstacle
		}
		return e.patch(fmt.Sprintf("%d-%d", c.Token, d.Generation))
	})
	if err != nil || d == nil {
		return err
	}
	return w.object().setManagers(ctx, d, c, func(d *appsv1.Deployment) ([]metav1.ManagedFieldsEntry, bool) {
		return fieldmanager.Release(d.ManagedFields, []string{"spec", "template"})
	})
}

// patch returns the spec and the annotations of a write. restart is an unused value for RestartAnnotation.
func (e deploymentWrite) patch(restart string) (spec map[string]any, annotations map[string]string, err error) {
	spec, annotations, template := map[string]any{}, map[string]string{}, map[string]any{}
	if e.replicas != nil {
		spec["replicas"] = *e.replicas
	}
	if e.change != nil {
		var value []byte
		switch {
		case e.change.From == "":
		case e.restart:
			err = utiljson.Unmarshal(e.change.Patch, &template)
		default:
			value, err = json.Marshal(e.change)
		}
		annotations[StagedAnnotation] = string(value)
	}
	if e.restart && err == nil {
		spec["template"], err = template, unstructured.SetNestedField(template, restart, "metadata", "annotations", RestartAnnotation)
	}
	return spec, annotations, err
}

func (w deployment) mayRestart(ctx context.Context) error {
	return w.object().mayPatch(ctx, fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%q:"check"}}}}}`, RestartAnnotation))
}

func (w deployment) object() object[*appsv1.Deployment] {
	ns := w.clients.Namespace
	return object[*appsv1.Deployment]{
		roster.Workload{Kind: roster.Deployment, Name: w.name}, ns, w.get, w.clients.Kube.AppsV1().Deployments(ns).Patch,
	}
}
