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

// absences tracks the pods that their controllers have not created.
type absences struct {
	clients *kube.Clients
	order   roster.Order
	pods    map[int]absence
}

type absence struct {
	revision string    // that the controller tries to create
	since    time.Time // when the pod was first missing
	asked    time.Time // when the controller's events were last read
	refusal  workload.Failure
}

// observe updates the missing pods. Every restart leaves a pod missing briefly, so the controller's events are read
// only after a delay. An old event about a rejected pod would otherwise be taken for the cause.
func (a *absences) observe(ctx context.Context, u *workload.Units, nodes roster.Ordinals, now time.Time) {
	var due roster.Ordinals
	pods := map[int]absence{}
	for _, o := range u.Absent(nodes) {
		p, known := a.pods[o]
		if !known || p.revision != u.Each[o].Next {
			p = absence{revision: u.Each[o].Next, since: now, asked: now}
		}
		if now.Sub(p.asked) >= preparationTime {
			p.asked, due = now, append(due, o)
		}
		pods[o] = p
	}
	for o, refusal := range workload.Refusals(ctx, a.clients, u, due) {
		p := pods[o]
		p.refusal = refusal
		pods[o] = p
	}
	a.pods = pods
}

// refused returns the error for the first pod that the API server rejects, and that was already missing at the given
// time; nil if there is none.
func (a *absences) refused(at time.Time) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(a.pods)) {
		if p := a.pods[o]; p.refusal.Text != "" && !p.since.After(at) {
			details := remedy.Kubectl("describe %s", a.order.Workload(o).Path()).In(a.clients.Namespace).InCluster(a.order.Cluster(o))
			err := fault.New(fault.TimedOut, "Kubernetes refuses to create the pod of %s", a.order.Title(o)).Because("%s", p.refusal.Text).
				Hint("%s, and %s; for details: %s", workload.RefusalRemedy(p.refusal.Text), remedy.CommandAgain, details)
			return &StuckError{Ordinal: o, Refused: true, err: err}
		}
	}
	return nil
}
