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
type missingPodTracker struct {
	clients *kube.Clients
	layout  roster.Layout
	pods    map[int]missingPod
}

type missingPod struct {
	revision     string           // the revision that the controller tries to create
	missingSince time.Time        // when the pod was first missing
	eventsReadAt time.Time        // when the controller's events were last read
	refusal      workload.Failure // why the API server rejects the pod; empty if no rejection is known
}

// observe updates the missing pods. It reads the controller's events only for a pod that has been missing for a while.
// Every restart leaves a pod missing briefly, and the events may still include an old rejection. Read too early, that
// event would make a normal restart look like a rejected pod.
func (t *missingPodTracker) observe(ctx context.Context, states *workload.NodeStates, nodes roster.Ordinals, now time.Time) {
	var needEventCheck roster.Ordinals
	pods := map[int]missingPod{}
	for _, ordinal := range states.NodesMissingPods(nodes) {
		pod, known := t.pods[ordinal]
		if !known || pod.revision != states.ByOrdinal[ordinal].NextPodRevision {
			pod = missingPod{revision: states.ByOrdinal[ordinal].NextPodRevision, missingSince: now, eventsReadAt: now}
		}
		if now.Sub(pod.eventsReadAt) >= preparationTime {
			pod.eventsReadAt, needEventCheck = now, append(needEventCheck, ordinal)
		}
		pods[ordinal] = pod
	}
	for ordinal, refusal := range workload.CreateFailures(ctx, t.clients, states, needEventCheck) {
		pod := pods[ordinal]
		pod.refusal = refusal
		pods[ordinal] = pod
	}
	t.pods = pods
}

// rejectionError returns the error for the first pod that the API server rejects, and that was already missing at the
// time missingBefore. It returns nil if there is no such pod.
func (t *missingPodTracker) rejectionError(missingBefore time.Time) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if pod := t.pods[o]; pod.refusal.Text != "" && !pod.missingSince.After(missingBefore) {
			details := remedy.Kubectl("describe %s", t.layout.Workload(o).Path()).InNamespace(t.clients.Namespace).InCluster(t.layout.Cluster(o))
			err := fault.New(fault.TimedOut, "Kubernetes refuses to create the pod of %s", t.layout.DisplayName(o)).
				Because("%s", pod.refusal.Text).
				WithAdvice("%s, and %s; for details: %s", workload.CreateFailureAdvice(pod.refusal.Text), remedy.RunCommandAgain, details)
			return &StuckError{Ordinal: o, CreationRejected: true, err: err}
		}
	}
	return nil
}
