package waitready

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// stuckError is a new pod that gets nowhere by itself.
type stuckError struct {
	ordinal int
	err     error
}

func (e *stuckError) Error() string { return e.err.Error() }
func (e *stuckError) Unwrap() error { return e.err }

// stuck returns the error for a pod that failed to start, with the command that shows the details.
func (t *troubles) stuck(ordinal int, cause string) *stuckError {
	p := t.pods[ordinal]
	details := fmt.Sprintf("kubectl -n %s describe pod %s", p.namespace, p.name)
	if p.Crashing != "" {
		details = fmt.Sprintf("kubectl -n %s logs %s -c %s --previous", p.namespace, p.name, p.Crashing)
	}
	return &stuckError{ordinal, fault.New(fault.TimedOut, "%s failed to start", t.order.Title(ordinal)).Because("%s", cause).
		Hint("fix the pod and run the command again; for details: %s", details)}
}

// preparing is how long a pod's volumes and sandbox may take before the delay is reported, and how
// often its events are then read.
const preparing = 5 * time.Second

// crashMemory is for how long a container may run and still count as one that
// crashes: between two crashes it shows no trouble.
const crashMemory = time.Minute

// troubles remembers what keeps pods from starting.
type troubles struct {
	after time.Duration // how long a trouble that lasts is watched
	order roster.Order
	// prepare tells why a pod's containers aren't created yet.
	prepare func(context.Context, *corev1.Pod) workload.Diagnosis
	pods    map[int]*trouble
}

type trouble struct {
	uid, namespace, name string // of the pod
	workload.Diagnosis
	lasting time.Time // since when it is known to last; zero when it may pass
	seen    time.Time // last
	asked   time.Time // for events, last
}

func newTroubles(after time.Duration, order roster.Order, prepare func(context.Context, *corev1.Pod) workload.Diagnosis) *troubles {
	return &troubles{after, order, prepare, map[int]*trouble{}}
}

// see looks at the pods of the wanted validators.
func (t *troubles) see(ctx context.Context, pods map[int]*corev1.Pod, wanted roster.Ordinals, now time.Time) {
	for _, o := range wanted {
		p := pods[o]
		if p == nil || workload.Ready(p) {
			delete(t.pods, o)
			continue
		}
		last := t.pods[o]
		if last == nil || last.uid != string(p.UID) {
			last = &trouble{uid: string(p.UID), namespace: p.Namespace, name: p.Name, asked: now}
			t.pods[o] = last
		}
		last.see(t.diagnose(ctx, p, last, now), restarts(p), now)
	}
}

func (t *troubles) diagnose(ctx context.Context, p *corev1.Pod, last *trouble, now time.Time) workload.Diagnosis {
	if p.Spec.NodeName == "" && now.Sub(p.CreationTimestamp.Time) < preparing {
		return workload.Diagnosis{} // the scheduler rejects every new pod until its claims are bound
	}
	d := workload.Diagnose(p)
	if d.Text != "" || !workload.Creating(p) {
		return d
	}
	if now.Sub(last.asked) < preparing {
		return last.Diagnosis
	}
	last.asked = now
	return t.prepare(ctx, p)
}

func restarts(p *corev1.Pod) (n int32) {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		n += c.RestartCount
	}
	return n
}

// Watcher tells what keeps pods from starting.
type Watcher struct{ troubles *troubles }

// NewWatcher returns a watcher for pods of the session's network.
func NewWatcher(s *step.Session, p Patience) *Watcher {
	return &Watcher{newTroubles(p.TroubleAfter, s.Order, func(ctx context.Context, p *corev1.Pod) workload.Diagnosis {
		return workload.Preparing(ctx, s.Clients, p)
	})}
}

// Look looks at validators' pods, and returns an error for one that waiting can't help.
func (w *Watcher) Look(ctx context.Context, u *workload.Units, of roster.Ordinals) error {
	w.troubles.see(ctx, u.Pods(), of, time.Now())
	if gone := w.troubles.hopeless(time.Now()); gone != nil {
		return gone
	}
	return nil
}

// Text is what is known to keep a validator's pod; empty when nothing is.
func (w *Watcher) Text(ordinal int) string { return w.troubles.text(ordinal) }

func (t *trouble) see(d workload.Diagnosis, restarts int32, now time.Time) {
	switch {
	case d.Text == "":
		if restarts == 0 || now.Sub(t.seen) > crashMemory {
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

// text is what is known to keep a validator's pod; empty when nothing is.
func (t *troubles) text(ordinal int) string {
	if known := t.pods[ordinal]; known != nil {
		return known.Text
	}
	return ""
}

// hopeless returns a pod whose trouble waiting can't end, once it was watched for
// long enough; nil when there is none.
func (t *troubles) hopeless(now time.Time) *stuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if p := t.pods[o]; !p.lasting.IsZero() && now.Sub(p.lasting) > t.after {
			return t.stuck(o, p.Text)
		}
	}
	return nil
}

// overdue returns a pod that is still in trouble after all the time it was given; nil
// when those that are missing are merely slow.
func (t *troubles) overdue(limit time.Duration) *stuckError {
	for _, o := range slices.Sorted(maps.Keys(t.pods)) {
		if p := t.pods[o]; p.Text != "" {
			return t.stuck(o, fmt.Sprintf("still failing after %s: %s", limit, p.Text))
		}
	}
	return nil
}
