package lock

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// resources maps each kind of object that can hold the lock (a run) to its API resource.
var resources = map[string]string{"Workflow": "workflows", "Job": "jobs", "Pod": "pods"}

// runState is the state of the run that holds a lock. The zero value means that it is unknown.
type runState struct {
	how   string // how the run ended; empty unless it is known to have ended
	alive bool
}

// lookUpRun reads the Workflow, Job or Pod that holds the lock in v.
func (l *Lock) lookUpRun(ctx context.Context, v view) runState {
	run := v.lock.Spec.Holder.Run
	home := l.home(v.m, run)
	resource, known := resources[run.Kind]
	gv, err := schema.ParseGroupVersion(run.APIVersion)
	if home == nil || l.laggards.Has(home.name) {
		return runState{}
	}
	if !known || err != nil || run.Name == "" {
		return runState{}
	}
	ns := cmp.Or(run.Namespace, home.clients.Namespace)
	ctx, cancel := context.WithTimeout(ctx, l.requestTimeout())
	defer cancel()
	o, err := home.clients.Dynamic.Resource(gv.WithResource(resource)).Namespace(ns).Get(ctx, run.Name, metav1.GetOptions{})
	switch {
	case noSuchObject(err):
		return runState{how: fmt.Sprintf("%s %s no longer exists", run.Kind, run.Name)}
	case err != nil:
		// A missing permission or CRD fails every poll in the same way, so log it once.
		if (apierrors.IsForbidden(err) || apierrors.IsNotFound(err)) && l.once(l.unreadable, run.Kind+"/"+ns) {
			l.log.Warn("cannot check the run that holds the lock, so a terminated run is detected only after the TTL expires",
				"kind", run.Kind, "namespace", ns, "run", run.Name, "error", err,
				"do", fmt.Sprintf("grant this service account permission to get %s in namespace %s", resource, ns))
		}
		return runState{}
	case string(o.GetUID()) != run.UID:
		return runState{how: fmt.Sprintf("%s %s no longer exists; a new object has the same name", run.Kind, run.Name)}
	}
	if how := finished(o); how != "" {
		return runState{how: fmt.Sprintf("%s %s has finished (%s)", run.Kind, run.Name, how)}
	}
	return runState{alive: true}
}

// home returns the member cluster that has a run's object; nil if it is unknown. With several clusters, a run
// that names no cluster must not be looked up: in the wrong cluster it would appear to be deleted.
func (l *Lock) home(m *member, run v1alpha1.RunReference) *member {
	if run.Cluster == m.name {
		return m
	}
	for _, list := range [][]*member{l.members, l.retired} {
		for _, o := range list {
			if o.name == run.Cluster && run.Cluster != "" {
				return o
			}
		}
	}
	return nil
}

// finished returns the final phase or condition of a Workflow, Job or Pod; empty while it may still make
// changes.
func finished(o *unstructured.Unstructured) string {
	phase, _, _ := unstructured.NestedString(o.Object, "status", "phase")
	switch o.GetKind() {
	case "Workflow":
		// The phase may be final while the exit handler still works on the network.
		at, _, _ := unstructured.NestedString(o.Object, "status", "finishedAt")
		finalPhase := phase == "Succeeded" || phase == "Failed" || phase == "Error"
		if at != "" && finalPhase {
			return phase
		}
	case "Job":
		conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
		for _, c := range conditions {
			c, _ := c.(map[string]any)
			// FailureTarget and SuccessCriteriaMet don't count: pods still run then.
			if t := c["type"]; c["status"] == "True" && (t == "Complete" || t == "Failed") {
				return fmt.Sprint(t)
			}
		}
	case "Pod":
		if phase == "Succeeded" || phase == "Failed" {
			return phase
		}
	}
	return ""
}
