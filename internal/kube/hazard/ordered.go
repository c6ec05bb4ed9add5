package hazard

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// podManagement reports a StatefulSet whose controller starts a pod only while all earlier pods are ready.
func (s *search) podManagement(set *appsv1.StatefulSet) {
	if workload.Replicas(set) < 2 || set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement {
		return
	}
	s.add(Finding{Kind: OrderedReady, Fix: MakeParallel(set), Message: fmt.Sprintf(
		"StatefulSet %s has podManagementPolicy: OrderedReady, so Kubernetes does not recreate a lost pod while a lower pod is not ready", set.Name)})
}

// MakeParallel returns the advice that changes a StatefulSet's podManagementPolicy and keeps its
// pods. The field is immutable, so the StatefulSet is recreated.
func MakeParallel(set *appsv1.StatefulSet) string {
	first := ""
	if set.Status.UpdatedReplicas < set.Status.Replicas { // a new StatefulSet takes its template for the current revision
		first = "deploy the staged pod template with kubectl rollcall roll; then "
	}
	return first + fmt.Sprintf(`set podManagementPolicy: Parallel in its manifest, and recreate it, which keeps the pods: `+
		`kubectl -n %s get statefulset %s -o yaml | sed 's/^  podManagementPolicy: .*/  podManagementPolicy: Parallel/' | kubectl replace --force --cascade=orphan -f -`,
		set.Namespace, set.Name)
}
