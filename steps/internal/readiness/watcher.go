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
	NeedsPod bool
	// CreationRejected is true if the API server has rejected the pod.
	Refused bool
	err     error
}

func (e *StuckError) Error() string { return e.err.Error() }

func (e *StuckError) Unwrap() error { return e.err }

// stuckError returns the error for a pod that failed to start, with the command that shows the details.
func (t *startErrors) stuck(ordinal int, cause string) *StuckError {
	pod := t.pods[ordinal]
	details := remedy.Kubectl("describe pod %s", pod.name).In(pod.namespace)
	if pod.Crashing != "" {
		details = remedy.Kubectl("logs %s -c %s --previous", pod.name, pod.Crashing).In(pod.namespace)
	}
	advice, mustKeepPod := remedy.New("%s and %s", remedy.FixNode.As("fix the pod"), remedy.CommandAgain), true
	switch {
	case nodelog.Last(cause, nodelog.BinaryTooNew).Kind != nodelog.None:
		advice = remedy.New("if its data predates an upgrade, run %s; otherwise %s", remedy.Resync(t.order.Name(ordinal)), advice)
	case nodelog.Last(cause, nodelog.UpgradeNeeded).Kind != nodelog.None:
		advice = remedy.New("its node has reached an upgrade, so run %s", remedy.UpgradeTo("IMAGE"))
	case nodelog.DataUnreadable(cause) && !t.outdated.Has(ordinal):
		advice = remedy.New("if its chain data is damaged, run %s; otherwise %s", remedy.Resync(t.order.Name(ordinal)), advice)
	case t.outdated.Has(ordinal): // the StatefulSet's partition would recreate the pod with the same failing revision
		advice = remedy.New("the pod lacks its current template; deploy it with %s, and %s", remedy.Roll(t.order.Name(ordinal)), remedy.CommandAgain)
	default:
		mustKeepPod = false
	}
	err := fault.New(fault.TimedOut, "%s failed to start", t.order.Title(ordinal)).Because("%s", cause).
		Hint("%s; for details: %s", advice, details)
	return &StuckError{Ordinal: ordinal, NeedsPod: mustKeepPod, err: err}
}

// preparationTime is how long a pod's volumes and sandbox may take before the delay is reported. It is also the
// interval at which the pod's events are read after that.
const preparationTime = 5 * time.Second

// crashWindow is how long a restarted container must run before its last error is forgotten. A container in a crash
// loop shows no error between two crashes.
const crashWindow = time.Minute

// startErrorTracker tracks the errors that keep pods from starting.
type startErrors struct {
	after time.Duration // how long a permanent error is tolerated
	order roster.Order
	// diagnoseCreation returns why a pod's containers have not been created.
	prepare func(context.Context, *corev1.Pod) workload.Diagnosis
	pods    map[int]*startError
	// outdated are the validators whose pods lack their current template.
	outdated roster.Ordinals
	// failures are the causes found in the containers' logs and states. They only improve the error message.
	failures map[int]workload.Failure
}

type startError struct {
	uid, namespace, name string // of the pod
	workload.Diagnosis
	lasting time.Time // since when the error is known to be permanent; zero if it may resolve itself
	seen    time.Time // when the error was last seen
	asked   time.Time // when the pod's events were last read
}

func newStartErrors(
	tolerance time.Duration, order roster.Order, diagnoseCreation func(context.Context, *corev1.Pod) workload.Diagnosis,
) *startErrors {
	return &startErrors{after: tolerance, order: order, prepare: diagnoseCreation, pods: map[int]*startError{},
		failures: map[int]workload.Failure{}}
}

// observe updates the errors of the validators' pods.
func (t *startErrors) observe(ctx context.Context, pods map[int]*corev1.Pod, ordinals roster.Ordinals, now time.Time) {
	for _, ordinal := range ordinals {
		pod := pods[ordinal]
		if pod == nil || pod.DeletionTimestamp != nil || workload.Ready(pod) { // a terminating pod's errors do not apply to its replacement
			delete(t.pods, ordinal)
			continue
		}
		known := t.pods[ordinal]
		if known == nil || known.uid != string(pod.UID) {
			known = &startError{uid: string(pod.UID), namespace: pod.Namespace, name: pod.Name, asked: now}
			t.pods[ordinal] = known
		}
		known.observe(t.diagnose(ctx, pod, known, now), workload.RestartCount(pod), now)
	}
}

func (t *startErrors) diagnose(ctx context.Context, pod *corev1.Pod, known *startError, now time.Time) workload.Diagnosis {
	if pod.Spec.NodeName == "" && now.Sub(pod.CreationTimestamp.Time) < preparationTime {
		return workload.Diagnosis{} // the scheduler rejects every new pod until its claims are bound
	}
	diagnosis := workload.Diagnose(pod)
	if diagnosis.Text != "" || !workload.Creating(pod) {
		return diagnosis
	}
	if now.Sub(known.asked) < preparationTime {
		return known.Diagnosis
	}
	known.asked = now
	return t.prepare(ctx, pod)
}

// Watcher tracks why pods do not start, and the progress of slow starts.
type Watcher struct {
	startErrors *startErrors
	explainer   *workload.Explainer
	absent      absences
	starts      slowStarts
}

// normalStartTime is how long a node may run before its log is searched for a failure.
const ordinaryStart = 30 * time.Second

// NewWatcher returns a watcher for pods of the session's network.
func NewWatcher(session *step.Session, timeouts Patience) *Watcher {
	diagnoseCreation := func(ctx context.Context, pod *corev1.Pod) workload.Diagnosis {
		return workload.Preparing(ctx, session.Clients, pod)
	}
	return &Watcher{
		startErrors: newStartErrors(timeouts.TroubleAfter, session.Order, diagnoseCreation),
		explainer:   &workload.Explainer{Clients: session.Clients, Grace: ordinaryStart},
		absent:      absences{clients: session.Clients, order: session.Order},
		starts: slowStarts{s: session, ordinary: min(ordinaryStart, timeouts.ReadyTimeout/4),
			work: workLimit(timeouts), pods: map[int]*slowStart{}},
	}
}

// Observe updates what is known about the validators' pods.
func (w *Watcher) Observe(ctx context.Context, units *workload.Units, ordinals roster.Ordinals) {
	w.startErrors.outdated = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return !units.Each[ordinal].Old })
	w.startErrors.observe(ctx, units.Pods(), ordinals, time.Now())
	w.absent.observe(ctx, units, ordinals, time.Now())
	w.starts.observe(ctx, units, ordinals, time.Now())
	var unready, ready []*corev1.Pod
	for _, ordinal := range ordinals {
		if pod := units.Each[ordinal].Pod; !workload.Ready(pod) {
			unready = append(unready, pod)
		} else if len(ordinals) <= workload.MaxExplained { // in a larger group, most ready pods only wait for the others
			ready = append(ready, pod)
		}
	}
	causes := w.explainer.Explain(ctx, slices.Concat(unready, ready), time.Now())
	for _, ordinal := range ordinals {
		delete(w.startErrors.failures, ordinal)
		if pod := units.Each[ordinal].Pod; pod != nil && causes[pod.Name].Text != "" {
			w.startErrors.failures[ordinal] = causes[pod.Name]
		}
	}
}

// PermanentFailure returns the error of an observed pod that cannot start without intervention; nil if there is none.
func (w *Watcher) Failed() *StuckError {
	return cmp.Or(w.startErrors.failed(time.Now()), w.absent.refused(time.Now().Add(-w.startErrors.after)))
}

// FailureAfterTimeout is for a wait that has timed out after limit. It returns the error of an observed pod that still
// fails, or nil if the pods are only slow.
func (w *Watcher) Overdue(limit time.Duration) *StuckError {
	return cmp.Or(w.startErrors.overdue(limit), w.absent.refused(time.Now()))
}

// Check observes the validators' pods, and returns the error of a pod that cannot start without intervention.
func (w *Watcher) Check(ctx context.Context, units *workload.Units, ordinals roster.Ordinals) error {
	w.Observe(ctx, units, ordinals)
	if stuck := w.Failed(); stuck != nil {
		return stuck
	}
	return nil
}

// StartErrorText returns why a validator's pod does not start; empty if no cause is known.
func (w *Watcher) Text(ordinal int) string {
	return cmp.Or(w.startErrors.text(ordinal), w.absent.pods[ordinal].refusal.String())
}

// ProgressText describes a pod for a progress message. Unlike StartErrorText, it also mentions things that are no
// evidence that the pod cannot start: a first crash, the full disk of a running node, and the phase of a slow start.
func (w *Watcher) Report(ordinal int) string {
	return cmp.Or(w.startErrors.failures[ordinal].String(), w.Phase(ordinal), w.Text(ordinal))
}

// observe updates the stored error with the latest diagnosis. A vague diagnosis, such as a back-off, does not replace a
// known cause.
func (e *startError) observe(diagnosis workload.Diagnosis, restarts int32, now time.Time) {
	switch {
	case diagnosis.Text == "":
		if restarts == 0 || now.Sub(e.seen) > crashWindow {
			e.Diagnosis = diagnosis
		}
		e.lasting = time.Time{}
		return
	case diagnosis.Outlook == workload.Unclear && e.Text != "":
		e.seen = now
		return
	case diagnosis.Outlook == workload.Passing:
		e.lasting = time.Time{}
	case diagnosis.Outlook == workload.Lasting && e.lasting.IsZero():
		e.lasting = now
	}
	e.Diagnosis, e.seen = diagnosis, now
}

// errorText returns why a validator's pod does not start; empty if no cause is known.
func (t *startErrors) text(ordinal int) string {
	if known := t.pods[ordinal]; known != nil && known.Text != "" {
		return cmp.Or(t.failures[ordinal].String(), known.Text)
	}
	return ""
}

// permanentFailure returns the error of a pod whose permanent error has lasted longer than the tolerance, or nil.
func (t *startErrors) failed(now time.Time) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if pod := t.pods[o]; !pod.lasting.IsZero() && now.Sub(pod.lasting) > t.after {
			return t.stuck(o, pod.Text)
		}
	}
	return nil
}

// failureAfterTimeout returns the error of a pod that still fails after a wait of limit; nil if the pods are only slow.
func (t *startErrors) overdue(limit time.Duration) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if pod := t.pods[o]; pod.Text != "" {
			return t.stuck(o, fmt.Sprintf("still failing after %s: %s", limit, t.text(o)))
		}
	}
	return nil
}
