package hazard

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkPodManagement reports a StatefulSet whose controller starts a pod only while all earlier pods are ready.
func (s *search) checkPodManagement(set *appsv1.StatefulSet) {
	if workload.Replicas(set) < 2 || set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement {
		return
	}
	s.add(diag.Finding{Check: diag.PodManagement, Advice: ParallelPolicyAdvice(set), Message: fmt.Sprintf(
		"StatefulSet %s has podManagementPolicy: OrderedReady, so Kubernetes does not recreate a lost pod while a lower pod is not ready", set.Name)})
}

// ParallelPolicyAdvice returns the advice that changes a StatefulSet's podManagementPolicy and keeps its
// pods. The field is immutable, so the StatefulSet is recreated.
func ParallelPolicyAdvice(set *appsv1.StatefulSet) remedy.Advice {
	precondition := remedy.None
	// Suppose that the pod template was edited, and the pods do not run it yet (it is "staged"). A recreated StatefulSet
	// has no status, and takes that template as its current revision. Any pod that is lost afterwards would return with
	// the untested template. So the user must deploy the template first.
	if set.Status.UpdatedReplicas < set.Status.Replicas {
		precondition = remedy.New("deploy the staged pod template with %s; then ", remedy.RollOutdated())
	}
	return remedy.New("%sset podManagementPolicy: Parallel in its manifest, and recreate it, which keeps the pods: %s", precondition,
		remedy.Kubectl("get statefulset %s -o yaml", set.Name).InNamespace(set.Namespace).
			PipedTo("sed 's/^  podManagementPolicy: .*/  podManagementPolicy: Parallel/' | kubectl replace --force --cascade=orphan -f -"))
}
