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
	// NeedsPod is true if the fix is an operation on this pod, which must therefore not be removed.
	NeedsPod bool
	// Refused is true if Kubernetes has not created the pod.
	Refused bool
	err     error
}

func (e *StuckError) Error() string { return e.err.Error() }

func (e *StuckError) Unwrap() error { return e.err }

// stuck returns the error for a pod that failed to start, with the command that shows the details.
func (t *startErrors) stuck(ordinal int, cause string) *StuckError {
	p := t.pods[ordinal]
	details := remedy.Kubectl("describe pod %s", p.name).In(p.namespace)
	if p.Crashing != "" {
		details = remedy.Kubectl("logs %s -c %s --previous", p.name, p.Crashing).In(p.namespace)
	}
	advice, needsPod := remedy.New("%s and %s", remedy.FixNode.As("fix the pod"), remedy.CommandAgain), true
	switch {
	case nodelog.Last(cause, nodelog.BinaryTooNew).Kind != nodelog.None:
		advice = remedy.New("if its data predates an upgrade, run %s; otherwise %s", remedy.Resync(t.order.Name(ordinal)), advice)
	case nodelog.Last(cause, nodelog.UpgradeNeeded).Kind != nodelog.None:
		advice = remedy.New("its node has reached an upgrade, so run %s", remedy.UpgradeTo("IMAGE"))
	case nodelog.DataUnreadable(cause) && !t.outdated.Has(ordinal):
		advice = remedy.New("if its chain data is damaged, run %s; otherwise %s", remedy.Resync(t.order.Name(ordinal)), advice)
	case t.outdated.Has(ordinal): // a paused rollout recreates the pod with the revision that fails
		advice = remedy.New("the pod lacks its current template; deploy it with %s, and %s", remedy.Roll(t.order.Name(ordinal)), remedy.CommandAgain)
	default:
		needsPod = false
	}
	err := fault.New(fault.TimedOut, "%s failed to start", t.order.Title(ordinal)).Because("%s", cause).
		Hint("%s; for details: %s", advice, details)
	return &StuckError{Ordinal: ordinal, NeedsPod: needsPod, err: err}
}

// preparationTime is how long a pod's volumes and sandbox may take before the delay is reported, and how
// often its events are then read.
const preparationTime = 5 * time.Second

// crashWindow is how long a restarted container must run before its last error is forgotten. A container in a crash
// loop shows no error between two crashes.
const crashWindow = time.Minute

// startErrors tracks the errors that keep pods from starting.
type startErrors struct {
	after time.Duration // how long a permanent error is tolerated
	order roster.Order
	// prepare returns why a pod's containers have not been created.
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

func newStartErrors(after time.Duration, order roster.Order, prepare func(context.Context, *corev1.Pod) workload.Diagnosis) *startErrors {
	return &startErrors{after: after, order: order, prepare: prepare, pods: map[int]*startError{}, failures: map[int]workload.Failure{}}
}

// observe updates the errors of the validators' pods.
func (t *startErrors) observe(ctx context.Context, pods map[int]*corev1.Pod, wanted roster.Ordinals, now time.Time) {
	for _, o := range wanted {
		p := pods[o]
		if p == nil || p.DeletionTimestamp != nil || workload.Ready(p) { // a terminating pod's errors do not apply to its replacement
			delete(t.pods, o)
			continue
		}
		last := t.pods[o]
		if last == nil || last.uid != string(p.UID) {
			last = &startError{uid: string(p.UID), namespace: p.Namespace, name: p.Name, asked: now}
			t.pods[o] = last
		}
		last.observe(t.diagnose(ctx, p, last, now), workload.RestartCount(p), now)
	}
}

func (t *startErrors) diagnose(ctx context.Context, p *corev1.Pod, last *startError, now time.Time) workload.Diagnosis {
	if p.Spec.NodeName == "" && now.Sub(p.CreationTimestamp.Time) < preparationTime {
		return workload.Diagnosis{} // the scheduler rejects every new pod until its claims are bound
	}
	d := workload.Diagnose(p)
	if d.Text != "" || !workload.Creating(p) {
		return d
	}
	if now.Sub(last.asked) < preparationTime {
		return last.Diagnosis
	}
	last.asked = now
	return t.prepare(ctx, p)
}

// Watcher tracks why pods do not start, and the progress of slow starts.
type Watcher struct {
	startErrors *startErrors
	explainer   *workload.Explainer
	absent      absences
	starts      slowStarts
}

// ordinaryStart is how long a node may run before its log is searched for a failure.
const ordinaryStart = 30 * time.Second

// NewWatcher returns a watcher for pods of the session's network.
func NewWatcher(s *step.Session, p Patience) *Watcher {
	preparing := func(ctx context.Context, p *corev1.Pod) workload.Diagnosis {
		return workload.Preparing(ctx, s.Clients, p)
	}
	return &Watcher{
		startErrors: newStartErrors(p.TroubleAfter, s.Order, preparing),
		explainer:   &workload.Explainer{Clients: s.Clients, Grace: ordinaryStart},
		absent:      absences{clients: s.Clients, order: s.Order},
		starts:      slowStarts{s: s, ordinary: min(ordinaryStart, p.ReadyTimeout/4), work: workLimit(p), pods: map[int]*slowStart{}},
	}
}

// Observe updates what is known about the validators' pods.
func (w *Watcher) Observe(ctx context.Context, u *workload.Units, ordinals roster.Ordinals) {
	w.startErrors.outdated = slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { return !u.Each[o].Old })
	w.startErrors.observe(ctx, u.Pods(), ordinals, time.Now())
	w.absent.observe(ctx, u, ordinals, time.Now())
	w.starts.observe(ctx, u, ordinals, time.Now())
	var unready, ready []*corev1.Pod
	for _, o := range ordinals {
		if p := u.Each[o].Pod; !workload.Ready(p) {
			unready = append(unready, p)
		} else if len(ordinals) <= workload.MaxExplained { // in a larger group, most ready pods only wait for the others
			ready = append(ready, p)
		}
	}
	found := w.explainer.Explain(ctx, slices.Concat(unready, ready), time.Now())
	for _, o := range ordinals {
		delete(w.startErrors.failures, o)
		if p := u.Each[o].Pod; p != nil && found[p.Name].Text != "" {
			w.startErrors.failures[o] = found[p.Name]
		}
	}
}

// Failed returns the error of an observed pod that cannot start without intervention; nil if there is none.
func (w *Watcher) Failed() *StuckError {
	return cmp.Or(w.startErrors.failed(time.Now()), w.absent.refused(time.Now().Add(-w.startErrors.after)))
}

// Overdue returns the error of an observed pod that still fails after a wait of limit; nil if the
// pods are only slow.
func (w *Watcher) Overdue(limit time.Duration) *StuckError {
	return cmp.Or(w.startErrors.overdue(limit), w.absent.refused(time.Now()))
}

// Check observes the validators' pods, and returns the error of a pod that cannot start without intervention.
func (w *Watcher) Check(ctx context.Context, u *workload.Units, ordinals roster.Ordinals) error {
	w.Observe(ctx, u, ordinals)
	if stuck := w.Failed(); stuck != nil {
		return stuck
	}
	return nil
}

// Text returns why a validator's pod does not start; empty if no cause is known.
func (w *Watcher) Text(ordinal int) string {
	return cmp.Or(w.startErrors.text(ordinal), w.absent.pods[ordinal].refusal.String())
}

// Report is Text for a progress message. It also covers a first crash, the full disk of a running node and the
// phase of a slow start, which are no evidence that the pod cannot start.
func (w *Watcher) Report(ordinal int) string {
	return cmp.Or(w.startErrors.failures[ordinal].String(), w.Phase(ordinal), w.Text(ordinal))
}

func (t *startError) observe(d workload.Diagnosis, restarts int32, now time.Time) {
	switch {
	case d.Text == "":
		if restarts == 0 || now.Sub(t.seen) > crashWindow {
			t.Diagnosis = d
		}
		t.lasting = time.Time{}
		return
	case d.Outlook == workload.Unclear && t.Text != "":
		t.seen = now
		return
	case d.Outlook == workload.Passing:
		t.lasting = time.Time{}
	case d.Outlook == workload.Lasting && t.lasting.IsZero():
		t.lasting = now
	}
	t.Diagnosis, t.seen = d, now
}

// text returns why a validator's pod does not start; empty if no cause is known.
func (t *startErrors) text(ordinal int) string {
	if known := t.pods[ordinal]; known != nil && known.Text != "" {
		return cmp.Or(t.failures[ordinal].String(), known.Text)
	}
	return ""
}

// failed returns the error of a pod whose permanent error has outlasted t.after; nil if there is none.
func (t *startErrors) failed(now time.Time) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if p := t.pods[o]; !p.lasting.IsZero() && now.Sub(p.lasting) > t.after {
			return t.stuck(o, p.Text)
		}
	}
	return nil
}

// overdue returns the error of a pod that still fails after a wait of limit; nil if the pods are only slow.
func (t *startErrors) overdue(limit time.Duration) *StuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if p := t.pods[o]; p.Text != "" {
			return t.stuck(o, fmt.Sprintf("still failing after %s: %s", limit, t.text(o)))
		}
	}
	return nil
}
