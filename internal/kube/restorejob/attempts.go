package restorejob

import (
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// Rollcall must know whether an earlier pod of the Job may have changed the chain node's volume. An evicted pod is
// deleted, so only the Job's count of failed pods shows that it existed. The Job's failure policy therefore must not
// ignore evictions.
//
// As a result, evicted pods count toward the Job's backoffLimit. That limit (maxPods) is high, so that a few evictions
// do not fail the Job. Pods that really crashed have the lower limit maxCrashes, which HasFailed enforces.
const (
	maxPods    = 100
	maxCrashes = 3
)

// HasFailed reports whether a Job has failed permanently. An evicted or deleted pod does not count as a failure.
func HasFailed(job *batchv1.Job, pods []corev1.Pod) bool {
	crashes := 0
	for _, p := range pods {
		disrupted := slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.DisruptionTarget && c.Status == corev1.ConditionTrue
		})
		if p.Status.Phase == corev1.PodFailed && p.DeletionTimestamp == nil && !disrupted {
			crashes++
		}
	}
	return crashes >= maxCrashes || slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue
	})
}

// HasEarlierAttempt reports whether an earlier pod of a Job has ended, and may have changed the volume.
func HasEarlierAttempt(job *batchv1.Job) bool {
	uncounted := job.Status.UncountedTerminatedPods
	return job.Status.Failed > 0 || uncounted != nil && len(uncounted.Failed)+len(uncounted.Succeeded) > 0
}
