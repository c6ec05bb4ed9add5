package readiness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// StuckError is the error of a new pod that does not start.
type StuckError struct {
	Ordinal int
	// MustKeepPod is true if the fix is an operation on this pod, such as a resync. The caller must then not remove the
	// pod.
	MustKeepPod bool
	// CreationRejected is true if the API server has rejected the pod.
	CreationRejected bool
	err              error
}

func (e *StuckError) Error() string { return e.err.Error() }

func (e *StuckError) Unwrap() error { return e.err }

// stuckError returns the error for a pod that failed to start, with the command that shows the details.
func (t *startErrorTracker) stuckError(ordinal int, cause string) *StuckError {
	pod := t.pods[ordinal]
	details := remedy.Kubectl("describe pod %s", pod.name).InNamespace(pod.namespace)
	if pod.CrashingContainer != "" {
		details = remedy.Kubectl("logs %s -c %s --previous", pod.name, pod.CrashingContainer).InNamespace(pod.namespace)
	}
	advice, mustKeepPod := remedy.New("%s and %s", remedy.FixNode.WithText("fix the pod"), remedy.RunCommandAgain), true
	switch {
	case nodelog.LastMessage(cause, nodelog.BinaryTooNew).Kind != nodelog.Unrecognized:
		advice = remedy.New("if its data predates an upgrade, run %s; otherwise %s", remedy.Resync(t.layout.Name(ordinal)), advice)
	case nodelog.LastMessage(cause, nodelog.UpgradeNeeded).Kind != nodelog.Unrecognized:
		advice = remedy.New("its node has reached an upgrade, so run %s", remedy.UpgradeTo("IMAGE"))
	case nodelog.DataUnreadable(cause) && !t.outdated.Has(ordinal):
		advice = remedy.New("if its chain data is damaged, run %s; otherwise %s", remedy.Resync(t.layout.Name(ordinal)), advice)
	case t.outdated.Has(ordinal): // the StatefulSet's partition would recreate the pod with the same failing revision
		advice = remedy.New("the pod lacks its current template; deploy it with %s, and %s", remedy.RollOutdated(t.layout.Name(ordinal)), remedy.RunCommandAgain)
	default:
		mustKeepPod = false
	}
	err := fault.New(fault.TimedOut, "%s failed to start", t.layout.DisplayName(ordinal)).Because("%s", cause).
		WithAdvice("%s; for details: %s", advice, details)
	return &StuckError{Ordinal: ordinal, MustKeepPod: mustKeepPod, err: err}
}

// preparationTime is how long a pod's volumes and sandbox may take before the delay is reported. It is also the
// interval at which the pod's events are read after that.
const preparationTime = 5 * time.Second

// crashWindow is how long a restarted container must run before its last error is forgotten. A container in a crash
// loop shows no error between two crashes.
const crashWindow = time.Minute

// startErrorTracker tracks the errors that keep pods from starting.
type startErrorTracker struct {
	tolerance time.Duration // how long a permanent error is tolerated
	layout    roster.Layout
	// diagnoseCreation returns why a pod's containers have not been created.
	diagnoseCreation func(context.Context, *corev1.Pod) workload.Diagnosis
	pods             map[int]*startError
	// outdated are the validators whose pods lack their current template.
	outdated roster.Ordinals
	// failures are the causes found in the containers' logs and states. They only improve the error message.
	failures map[int]workload.Failure
}

type startError struct {
	uid, namespace, name string // of the pod
	workload.Diagnosis
	permanentSince time.Time // since when the error is known to be permanent; zero if it may resolve itself
	lastSeenAt     time.Time // when the error was last seen
	eventsReadAt   time.Time // when the pod's events were last read
}

func newStartErrorTracker(
	tolerance time.Duration, layout roster.Layout, diagnoseCreation func(context.Context, *corev1.Pod) workload.Diagnosis,
) *startErrorTracker {
	return &startErrorTracker{tolerance: tolerance, layout: layout, diagnoseCreation: diagnoseCreation, pods: map[int]*startError{},
		failures: map[int]workload.Failure{}}
}

// observe updates the errors of the validators' pods.
func (t *startErrorTracker) observe(ctx context.Context, pods map[int]*corev1.Pod, ordinals roster.Ordinals, now time.Time) {
	for _, ordinal := range ordinals {
		pod := pods[ordinal]
		if pod == nil || pod.DeletionTimestamp != nil || workload.IsReady(pod) { // a terminating pod's errors do not apply to its replacement
			delete(t.pods, ordinal)
			continue
		}
		known := t.pods[ordinal]
		if known == nil || known.uid != string(pod.UID) {
			known = &startError{uid: string(pod.UID), namespace: pod.Namespace, name: pod.Name, eventsReadAt: now}
			t.pods[ordinal] = known
		}
		known.observe(t.diagnose(ctx, pod, known, now), workload.RestartCount(pod), now)
	}
}

func (t *startErrorTracker) diagnose(ctx context.Context, pod *corev1.Pod, known *startError, now time.Time) workload.Diagnosis {
	if pod.Spec.NodeName == "" && now.Sub(pod.CreationTimestamp.Time) < preparationTime {
		return workload.Diagnosis{} // the scheduler rejects every new pod until its claims are bound
	}
	diagnosis := workload.Diagnose(pod)
	if diagnosis.Text != "" || !workload.IsBeingCreated(pod) {
		return diagnosis
	}
	if now.Sub(known.eventsReadAt) < preparationTime {
		return known.Diagnosis
	}
	known.eventsReadAt = now
	return t.diagnoseCreation(ctx, pod)
}

// Watcher tracks why pods do not start, and the progress of slow starts.
type Watcher struct {
	startErrors *startErrorTracker
	explainer   *workload.Explainer
	missingPods missingPodTracker
	slowStarts  slowStartTracker
}

// normalStartTime is how long a node may run before its log is searched for a failure.
const normalStartTime = 30 * time.Second

// NewWatcher returns a watcher for pods of the session's network.
func NewWatcher(session *step.Session, timeouts Timeouts) *Watcher {
	diagnoseCreation := func(ctx context.Context, pod *corev1.Pod) workload.Diagnosis {
		return workload.DiagnoseFromEvents(ctx, session.Clients, pod)
	}
	return &Watcher{
		startErrors: newStartErrorTracker(timeouts.TroubleAfter, session.Layout, diagnoseCreation),
		explainer:   &workload.Explainer{Clients: session.Clients, FirstReadDelay: normalStartTime},
		missingPods: missingPodTracker{clients: session.Clients, layout: session.Layout},
		slowStarts: slowStartTracker{session: session, normalStartTime: min(normalStartTime, timeouts.ReadyTimeout/4),
			activityLimit: activityLimit(timeouts), pods: map[int]*slowStart{}},
	}
}

// Observe updates what is known about the validators' pods.
func (w *Watcher) Observe(ctx context.Context, states *workload.NodeStates, ordinals roster.Ordinals) {
	w.startErrors.outdated = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return !states.ByOrdinal[ordinal].IsOutdated })
	w.startErrors.observe(ctx, states.Pods(), ordinals, time.Now())
	w.missingPods.observe(ctx, states, ordinals, time.Now())
	w.slowStarts.observe(ctx, states, ordinals, time.Now())
	var unready, ready []*corev1.Pod
	for _, ordinal := range ordinals {
		if pod := states.ByOrdinal[ordinal].Pod; !workload.IsReady(pod) {
			unready = append(unready, pod)
		} else if len(ordinals) <= workload.MaxExplainedPods { // in a larger group, skip the ready pods, which are rarely the cause
			ready = append(ready, pod)
		}
	}
	causes := w.explainer.Explain(ctx, slices.Concat(unready, ready), time.Now())
	for _, ordinal := range ordinals {
		delete(w.startErrors.failures, ordinal)
		if pod := states.ByOrdinal[ordinal].Pod; pod != nil && causes[pod.Name].Text != "" {
			w.startErrors.failures[ordinal] = causes[pod.Name]
		}
	}
}

// PermanentFailure returns the error of an observed pod that cannot start without intervention; nil if there is none.
func (w *Watcher) PermanentFailure() *StuckError {
	return cmp.Or(w.startErrors.permanentFailure(time.Now()), w.missingPods.rejectionError(time.Now().Add(-w.startErrors.tolerance)))
}

// FailureAfterTimeout is for a wait that has timed out after limit. It returns the error of an observed pod that still
// fails, or nil if the pods are only slow.
func (w *Watcher) FailureAfterTimeout(limit time.Duration) *StuckError {
	return cmp.Or(w.startErrors.failureAfterTimeout(limit), w.missingPods.rejectionError(time.Now()))
}

// Check observes the validators' pods, and returns the error of a pod that cannot start without intervention.
func (w *Watcher) Check(ctx context.Context, states *workload.NodeStates, ordinals roster.Ordinals) error {
	w.Observe(ctx, states, ordinals)
	if stuck := w.PermanentFailure(); stuck != nil {
		return stuck
	}
	return nil
}

// StartErrorText returns why a validator's pod does not start; empty if no cause is known.
func (w *Watcher) StartErrorText(ordinal int) string {
	return cmp.Or(w.startErrors.errorText(ordinal), w.missingPods.pods[ordinal].refusal.String())
}

// ProgressText describes a pod for a progress message. Unlike StartErrorText, it also mentions things that are no
// evidence that the pod cannot start: a first crash, the full disk of a running node, and the phase of a slow start.
func (w *Watcher) ProgressText(ordinal int) string {
	return cmp.Or(w.startErrors.failures[ordinal].String(), w.StartPhase(ordinal), w.StartErrorText(ordinal))
}

// observe updates the stored error with the latest diagnosis. A vague diagnosis, such as a back-off, does not replace a
// known cause.
func (e *startError) observe(diagnosis workload.Diagnosis, restarts int32, now time.Time) {
	switch {
	case diagnosis.Text == "":
		if restarts == 0 || now.Sub(e.lastSeenAt) > crashWindow {
			e.Diagnosis = diagnosis
		}
		e.permanentSince = time.Time{}
		return
	case diagnosis.Persistence == workload.ProblemUnknown && e.Text != "":
		e.lastSeenAt = now
		return
	case diagnosis.Persistence == workload.ProblemTemporary:
		e.permanentSince = time.Time{}
	case diagnosis.Persistence == workload.ProblemPermanent && e.permanentSince.IsZero():
		e.permanentSince = now
	}
	e.Diagnosis, e.lastSeenAt = diagnosis, now
}

// errorText returns why a validator's pod does not start; empty if no cause is known.
func (t *startErrorTracker) errorText(ordinal int) string {
	if known := t.pods[ordinal]; known != nil && known.Text != "" {
		return cmp.Or(t.failures[ordinal].String(), known.Text)
	}
	return ""
}

// permanentFailure returns the error of a pod whose permanent error has lasted longer than the tolerance, or nil.
func (t *startErrorTracker) permanentFailure(now time.Time) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if pod := t.pods[o]; !pod.permanentSince.IsZero() && now.Sub(pod.permanentSince) > t.tolerance {
			return t.stuckError(o, pod.Text)
		}
	}
	return nil
}

// failureAfterTimeout returns the error of a pod that still fails after a wait of limit; nil if the pods are only slow.
func (t *startErrorTracker) failureAfterTimeout(limit time.Duration) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if pod := t.pods[o]; pod.Text != "" {
			return t.stuckError(o, fmt.Sprintf("still failing after %s: %s", limit, t.errorText(o)))
		}
	}
	return nil
}
