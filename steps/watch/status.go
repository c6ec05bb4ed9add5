package watch

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// These names differ from those of kube-state-metrics, or existing queries would return each value twice.
var (
	conditionTrue   = describe("condition", "Conditions of the network: 1 for True, 0 otherwise.", "type", "reason")
	runStart        = describe("run_start_timestamp_seconds", "Unix time at which the run that holds the lock started; 0 while the lock is free.", "lock")
	lastRunDuration = describe("last_run_duration_seconds", "Duration of the last run; absent until it has ended.", "operation", "phase")
)

// collectStatus exports the ValidatorNetwork's status. The status names the lock's holder, so the lock itself is not
// read.
func collectStatus(gauge emitGauge, n *v1alpha1.ValidatorNetwork) {
	for _, c := range n.Status.Conditions {
		gauge(conditionTrue, boolValue(c.Status == metav1.ConditionTrue), c.Type, c.Reason)
	}

	lock, op := cmp.Or(n.Spec.Lock.Name, n.Name), n.Status.LastOperation
	started := op != nil && op.StartedAt != nil
	if started && n.Status.LockHolder != "" {
		gauge(runStart, float64(op.StartedAt.Unix()), lock)
	} else {
		gauge(runStart, 0, lock)
	}
	if started && op.FinishedAt != nil {
		gauge(lastRunDuration, op.FinishedAt.Sub(op.StartedAt.Time).Seconds(), op.Type, string(op.Phase))
	}
}
