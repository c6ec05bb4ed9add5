package pdb

import policyv1 "k8s.io/api/policy/v1"

// earlierClosure reads a budget that release c3cdd378 or an earlier one has closed. Such a budget has its record in ClosureAnnotation,
// and maxUnavailable: 0 or minAvailable: 100%. current is its setting without that limit.
func earlierClosure(object *policyv1.PodDisruptionBudget) (record string, current setting, isClosed bool) {
	record, isClosed = object.Annotations[ClosureAnnotation]
	current = settingOf(object.Spec)
	if isClosed && (current.MaxUnavailable.String() == "0" || current.MinAvailable.String() == "100%") {
		current.MinAvailable, current.MaxUnavailable = nil, nil
	}
	return record, current, isClosed
}
