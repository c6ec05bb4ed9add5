package readiness

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// missingPodTracker tracks the pods that their controllers have not created, for example because a quota or an
// admission webhook rejects them.
type absences struct {
	clients *kube.Clients
	order   roster.Order
	pods    map[int]absence
}

type absence struct {
	revision string           // the revision that the controller tries to create
	since    time.Time        // when the pod was first missing
	asked    time.Time        // when the controller's events were last read
	refusal  workload.Failure // why the API server rejects the pod; empty if no rejection is known
}

// observe updates the missing pods. Every restart leaves a pod missing briefly, so the controller's events are read
// only after a delay. An old event about a rejected pod would otherwise be taken for the cause.
func (t *absences) observe(ctx context.Context, units *workload.Units, nodes roster.Ordinals, now time.Time) {
	var needEventCheck roster.Ordinals
	pods := map[int]absence{}
	for _, ordinal := range units.Absent(nodes) {
		pod, known := t.pods[ordinal]
		if !known || pod.revision != units.Each[ordinal].Next {
			pod = absence{revision: units.Each[ordinal].Next, since: now, asked: now}
		}
		if now.Sub(pod.asked) >= preparationTime {
			pod.asked, needEventCheck = now, append(needEventCheck, ordinal)
		}
		pods[ordinal] = pod
	}
	for ordinal, refusal := range workload.Refusals(ctx, t.clients, units, needEventCheck) {
		pod := pods[ordinal]
		pod.refusal = refusal
		pods[ordinal] = pod
	}
	t.pods = pods
}

// rejectionError returns the error for the first pod that the API server rejects, and that was already missing at the
// time missingBefore. It returns nil if there is no such pod.
func (t *absences) refused(missingBefore time.Time) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if pod := t.pods[o]; pod.refusal.Text != "" && !pod.since.After(missingBefore) {
			details := remedy.Kubectl("describe %s", t.order.Workload(o).Path()).In(t.clients.Namespace).InCluster(t.order.Cluster(o))
			err := fault.New(fault.TimedOut, "Kubernetes refuses to create the pod of %s", t.order.Title(o)).
				Because("%s", pod.refusal.Text).
				Hint("%s, and %s; for details: %s", workload.RefusalRemedy(pod.refusal.Text), remedy.CommandAgain, details)
			return &StuckError{Ordinal: o, Refused: true, err: err}
		}
	}
	return nil
}
