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
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file finds out whether the run (a Workflow, Job or Pod) that holds a lock has ended. Another run can then take
// over the lock at once, without waiting for its TTL.

// runResources maps each kind of object that can hold the lock (a run) to its API resource.
var runResources = map[string]string{"Workflow": "workflows", "Job": "jobs", "Pod": "pods"}

// runState is the state of the run that holds a lock. The zero value means that it is unknown.
type runState struct {
	endReason string // how the run ended; empty unless it is known to have ended
	alive     bool
}

// lookUpRun reads the Workflow, Job or Pod that the lock object in reading names as its holder.
func (l *Lock) lookUpRun(ctx context.Context, reading lockReading) runState {
	run := reading.lock.Spec.Holder.Run
	runCluster := l.clusterOfRun(reading.cluster, run)
	resource, known := runResources[run.Kind]
	groupVersion, err := schema.ParseGroupVersion(run.APIVersion)
	if runCluster == nil || l.slowClusters.Has(runCluster.name) { // a request to a slow cluster would delay every poll
		return runState{}
	}
	if !known || err != nil || run.Name == "" {
		return runState{}
	}
	namespace := cmp.Or(run.Namespace, runCluster.clients.Namespace)
	ctx, cancel := context.WithTimeout(ctx, l.requestTimeout())
	defer cancel()
	object, err := runCluster.clients.Dynamic.Resource(groupVersion.WithResource(resource)).Namespace(namespace).Get(ctx, run.Name, metav1.GetOptions{})
	switch {
	case isObjectMissing(err):
		return runState{endReason: fmt.Sprintf("%s %s no longer exists", run.Kind, run.Name)}
	case err != nil:
		// A missing permission or CRD fails every poll in the same way, so log it once.
		if (apierrors.IsForbidden(err) || apierrors.IsNotFound(err)) && l.addIfAbsent(l.loggedLookupFailures, run.Kind+"/"+namespace) {
			l.log.Warn("cannot check the run that holds the lock, so a terminated run is detected only after the TTL expires",
				"kind", run.Kind, "namespace", namespace, "run", run.Name, "error", err,
				"do", fmt.Sprintf("grant this service account permission to get %s in namespace %s", resource, namespace))
		}
		return runState{}
	case string(object.GetUID()) != v1alpha1.ObjectUID(run.UID):
		return runState{endReason: fmt.Sprintf("%s %s no longer exists; a new object has the same name", run.Kind, run.Name)}
	}
	if phase := finalPhaseOf(object); phase != "" {
		return runState{endReason: fmt.Sprintf("%s %s has finished (%s)", run.Kind, run.Name, phase)}
	}
	return runState{alive: true}
}

// ReadRunObject returns the Workflow, Job or Pod of a run in the namespace of clients. It returns nil if the run has none, or
// may not read it, as with a user's own service account.
func ReadRunObject(ctx context.Context, clients *kube.Clients, run v1alpha1.RunReference) (*unstructured.Unstructured, error) {
	resource, known := runResources[run.Kind]
	if !known || run.Name == "" {
		return nil, nil
	}
	groupVersion := schema.FromAPIVersionAndKind(run.APIVersion, run.Kind).GroupVersion()
	object, err := clients.Dynamic.Resource(groupVersion.WithResource(resource)).Namespace(clients.Namespace).Get(ctx, run.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
		return nil, nil
	case err != nil:
		return nil, kube.WrapAPIError(err, "get", resource, clients.Namespace, run.Name)
	}
	return object, nil
}

// clusterOfRun returns the Kubernetes cluster that has a run's object; nil if it is unknown. If the lock spans
// several clusters and the run names none, the function does not guess. A lookup in the wrong cluster would not find
// the run, and the lock would be taken away from a run that is still working.
func (l *Lock) clusterOfRun(lockCluster *memberCluster, run v1alpha1.RunReference) *memberCluster {
	if run.Cluster == lockCluster.name {
		return lockCluster
	}
	for _, list := range [][]*memberCluster{l.members, l.formerMembers} {
		for _, candidate := range list {
			if candidate.name == run.Cluster && run.Cluster != "" {
				return candidate
			}
		}
	}
	return nil
}

// finalPhaseOf returns the final phase or condition of a Workflow, Job or Pod; empty while it can still make changes.
func finalPhaseOf(object *unstructured.Unstructured) string {
	phase, _, _ := unstructured.NestedString(object.Object, "status", "phase")
	switch object.GetKind() {
	case "Workflow":
		// Argo can set a final phase while the Workflow's exit handler is still changing the validator network, so
		// finishedAt must be set too.
		finishedAt, _, _ := unstructured.NestedString(object.Object, "status", "finishedAt")
		finalPhase := phase == "Succeeded" || phase == "Failed" || phase == "Error"
		if finishedAt != "" && finalPhase {
			return phase
		}
	case "Job":
		conditions, _, _ := unstructured.NestedSlice(object.Object, "status", "conditions")
		for _, c := range conditions {
			c, _ := c.(map[string]any)
			// The conditions FailureTarget and SuccessCriteriaMet do not count, because they are set while pods are
			// still running.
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
