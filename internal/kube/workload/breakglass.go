package workload

import (
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// StoppedOnPurposeError returns a refusal if a user has overridden the guard of a StatefulSet, and otherwise nil.
// Rollcall then plans no further pod for it, because the key of a stopped validator may run elsewhere.
func StoppedOnPurposeError(set *appsv1.StatefulSet) *fault.Error {
	reason := set.Annotations[v1alpha1.BreakGlassAnnotation]
	if reason == "" {
		return nil
	}
	return fault.New(fault.Refused, "StatefulSet %s gets no further pod, because a user has overridden its guard with the reason %+q",
		set.Name, fault.Truncate(reason, 80)).
		WithAdvice("make sure that no stopped validator's key runs elsewhere, then run %s",
			remedy.Kubectl("annotate statefulset %s %s-", set.Name, v1alpha1.BreakGlassAnnotation).InNamespace(set.Namespace))
}

// checkScaleUp returns an error if replicas would start a pod that a user has stopped on purpose.
func checkScaleUp(set *appsv1.StatefulSet, replicas int) error {
	if err := StoppedOnPurposeError(set); err != nil && replicas > Replicas(set) {
		return err
	}
	return nil
}
