package watch

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// The metrics about the ValidatorNetwork's status. kube-state-metrics can be configured to export the same facts. The
// names here differ from the names there, so that a query does not return each value twice.
var (
	conditionTrue = newMetricDesc("condition", "Conditions of the network: 1 for True, 0 otherwise.", "type", "reason")
	runStart      = newMetricDesc("run_start_timestamp_seconds", "Unix time at which the run that holds the lock started; 0 while the lock is free.",
		"lock")
	lastRunDuration = newMetricDesc("last_run_duration_seconds", "Duration of the last run; absent until it has ended.", "operation", "phase")
)

// collectStatus exports the ValidatorNetwork's status. The status names the lock's holder, so the lock itself is not
// read.
func collectStatus(emit emitGauge, n *v1alpha1.ValidatorNetwork) {
	for _, condition := range n.Status.Conditions {
		emit(conditionTrue, boolValue(condition.Status == metav1.ConditionTrue), condition.Type, condition.Reason)
	}

	lockName, op := cmp.Or(n.Spec.Lock.Name, n.Name), n.Status.LastOperation
	started := op != nil && op.StartedAt != nil
	if started && n.Status.LockHolder != "" {
		emit(runStart, float64(op.StartedAt.Unix()), lockName)
	} else {
		emit(runStart, 0, lockName)
	}
	if started && op.FinishedAt != nil {
		emit(lastRunDuration, op.FinishedAt.Sub(op.StartedAt.Time).Seconds(), op.Type, string(op.Phase))
	}
}
