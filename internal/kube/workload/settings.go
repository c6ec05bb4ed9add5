package workload

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Settings are the fields of a workload, outside its pod template, that matter for a restart.
type Settings struct {
	// Controller is the kind and the name of the object that owns the workload, such as a Kubernetes operator's custom
	// resource. It is empty if there is no owner.
	Controller string
	Replicas   int
	// VolumeClaimNames are the names of the volume claim templates.
	VolumeClaimNames []string
	// DeletesClaimsWhenScaled is true if Kubernetes deletes those claims with a pod that a scale-down removes.
	DeletesClaimsWhenScaled bool
	MinReadySeconds         int32
	// PrunesRevisions is true if Kubernetes deletes a revision as soon as no pod uses it.
	PrunesRevisions bool
	HasGuardedLabel bool
	GitOps          GitOpsState
}

func settingsOf(set *appsv1.StatefulSet) Settings {
	limit := set.Spec.RevisionHistoryLimit
	settings := Settings{
		Controller: controllerOf(set), Replicas: Replicas(set), MinReadySeconds: set.Spec.MinReadySeconds,
		PrunesRevisions: limit != nil && *limit == 0, GitOps: gitOpsOf(set), DeletesClaimsWhenScaled: deletesClaimsWhenScaled(set),
		HasGuardedLabel: set.Labels[v1alpha1.GuardedLabel] == "true",
	}
	for i := range set.Spec.VolumeClaimTemplates {
		settings.VolumeClaimNames = append(settings.VolumeClaimNames, set.Spec.VolumeClaimTemplates[i].Name)
	}
	return settings
}

func controllerOf(s metav1.Object) string {
	if c := metav1.GetControllerOf(s); c != nil {
		return c.Kind + " " + c.Name
	}
	return ""
}

// OperatorOwnedError returns the error for an attempt to change the pod template or the replicas of a StatefulSet that a
// Kubernetes operator owns.
func OperatorOwnedError(set, controller string) *fault.Error {
	return fault.New(fault.Refused, "%s controls StatefulSet %s, and would revert a change of its pod template or its replicas", controller, set).
		WithAdvice("make the change in %s; Rollcall can still restart the pods", controller)
}

// CheckNotOperatorOwned returns OperatorOwnedError if a Kubernetes operator owns the StatefulSet, which may be nil.
func CheckNotOperatorOwned(set *appsv1.StatefulSet) error {
	if set == nil || controllerOf(set) == "" {
		return nil
	}
	return OperatorOwnedError(set.Name, controllerOf(set))
}
