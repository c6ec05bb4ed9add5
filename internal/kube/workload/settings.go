package workload

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// SetSettings are the fields of a workload, outside its pod template, that matter for a restart.
type SetSettings struct {
	// Controller is the kind and the name of the operator's object that owns the workload; empty for none.
	Controller string
	Replicas   int
	// Claims are the names of the volume claim templates.
	Claims          []string
	MinReadySeconds int32
	// PrunesRevisions is true if Kubernetes deletes a revision as soon as no pod uses it.
	PrunesRevisions bool
	GitOps          GitOps
}

func settingsOf(s *appsv1.StatefulSet) SetSettings {
	limit := s.Spec.RevisionHistoryLimit
	settings := SetSettings{
		Controller: controllerOf(s), Replicas: Replicas(s), MinReadySeconds: s.Spec.MinReadySeconds,
		PrunesRevisions: limit != nil && *limit == 0, GitOps: gitOpsOf(s),
	}
	for i := range s.Spec.VolumeClaimTemplates {
		settings.Claims = append(settings.Claims, s.Spec.VolumeClaimTemplates[i].Name)
	}
	return settings
}

func controllerOf(s metav1.Object) string {
	if c := metav1.GetControllerOf(s); c != nil {
		return c.Kind + " " + c.Name
	}
	return ""
}

// RefuseEdit is the error for a change of the pod template or the replicas of an operator's StatefulSet.
func RefuseEdit(set, controller string) *fault.Error {
	return fault.New(fault.Refused, "%s controls StatefulSet %s, and would revert a change of its pod template or its replicas", controller, set).
		Hint("make the change in %s; Rollcall can still restart the pods", controller)
}

// RefuseOwned returns the error of RefuseEdit for an operator's StatefulSet. s may be nil.
func RefuseOwned(s *appsv1.StatefulSet) error {
	if s == nil || controllerOf(s) == "" {
		return nil
	}
	return RefuseEdit(s.Name, controllerOf(s))
}
