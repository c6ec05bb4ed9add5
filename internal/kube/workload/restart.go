package workload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Replacement is a pod to delete, and the revision that its successor must have.
type Replacement struct {
	Pod      *corev1.Pod
	Revision string
	// GraceSeconds replaces the pod's own grace period if it is positive.
	GraceSeconds int64
	// Pin leaves the StatefulSet pinned if it needs OnDelete for the revision.
	Pin bool
	// Deadline is when the facts that permit the deletion are outdated; zero for never.
	Deadline time.Time
}

// ErrLate is the error for a pod that was not deleted, because its Deadline had passed.
var ErrLate = errors.New("the checks for the restart are outdated")

// Revision returns the StatefulSet revision of a pod; empty for nil.
func Revision(p *corev1.Pod) string {
	if p == nil {
		return ""
	}
	return p.Labels[appsv1.ControllerRevisionHashLabelKey]
}

// sets changes the StatefulSets of a network, whether there is one or one for each validator.
type sets struct {
	client *kube.Clients
	order  roster.Order
	// tolerates accepts the nodes that List may report as unknown; nil accepts none.
	tolerates func(ordinal int) bool
}

func (w sets) of(ordinal int) *statefulSet {
	return &statefulSet{w.client.In(w.order.Cluster(ordinal)), w.order.StatefulSet(ordinal)}
}

// concurrentSets bounds the StatefulSets that are changed concurrently.
const concurrentSets = 32

// forEach calls do once for each of the named StatefulSets, concurrently: each change waits for
// the controller, and a pod may take its whole grace period to stop.
func (w sets) forEach(names []string, do func(*statefulSet) error) error {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	return errors.Join(concurrent.Map(names, concurrentSets, func(name string) error {
		return do(&statefulSet{w.client.In(w.order.ClusterOfSet(name)), name})
	})...)
}

// Recreate implements Workloads.
func (w sets) Recreate(ctx context.Context, all []Replacement, c Change) error {
	pods := map[string]map[string][]Replacement{} // by StatefulSet and revision
	for _, r := range all {
		owner := metav1.GetControllerOf(r.Pod)
		if owner == nil || !slices.Contains(w.order.StatefulSets(), owner.Name) {
			return fault.New(fault.Refused, "pod %s belongs to none of the network's StatefulSets, so Rollcall does not restart it", r.Pod.Name).
				Hint("restart it with the tool that manages its workload")
		}
		set := owner.Name
		if pods[set] == nil {
			pods[set] = map[string][]Replacement{}
		}
		pods[set][r.Revision] = append(pods[set][r.Revision], r)
	}
	return w.forEach(slices.Collect(maps.Keys(pods)), func(s *statefulSet) error {
		revisions := slices.Sorted(maps.Keys(pods[s.name]))
		for i, revision := range revisions {
			if err := s.recreate(ctx, pods[s.name][revision], revision, i < len(revisions)-1, c); err != nil {
				return err
			}
		}
		return nil
	})
}

// restoreLimit bounds the restoration of the update strategy after the run was interrupted.
const restoreLimit = 10 * time.Second

// recreate deletes pods under the strategy that gives their successors the revision. With more,
// the strategy changes next, so the successors must exist before it returns.
func (w *statefulSet) recreate(ctx context.Context, pods []Replacement, revision string, more bool, c Change) (err error) {
	s, err := w.awaitObserved(ctx)
	if err != nil {
		return err
	}
	if err := w.fenced(s, "restart pods of", c); err != nil {
		return err
	}
	var needed Override
	switch {
	case paused(s) && revision == nextRevision(s, 0):
		return w.replace(ctx, pods, more || override(s) == OverrideRestart, c)
	case revision == s.Status.CurrentRevision && (!onDelete(s) || override(s) != ""):
	case revision == s.Status.UpdateRevision && pods[0].Pin && !control.Disabled("pin-revision"):
		needed = OverridePinned
	case revision == s.Status.UpdateRevision:
		needed = OverrideRestart
	default:
		return fault.New(fault.Refused, "StatefulSet %s cannot create a pod with revision %s: its pod template has revision %s", w.name, revision, s.Status.UpdateRevision).
			Hint("deploy the pod template first: %s", remedy.Roll())
	}
	var after Override
	if override(s) == OverridePinned && Replicas(s) > 1 { // an only pod keeps the revision that it has returned to
		after = OverridePinned
	}
	defer func() { err = errors.Join(err, w.restoreStrategy(ctx, after, c)) }()
	if err := w.setStrategyUnlessEdited(ctx, s, needed, c); err != nil {
		return err
	}
	if needed == OverridePinned {
		after = needed
	}
	return w.replace(ctx, pods, true, c)
}

// restoreStrategy sets the strategy in a run that may be ending. An OnDelete that remained would give the
// template to every lost pod, so it repeats a failed request.
func (w *statefulSet) restoreStrategy(ctx context.Context, reason Override, c Change) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreLimit)
	defer cancel()
	return retry.Do(ctx, retry.WithMaxDuration(restoreLimit/2, retry.NewConstant(time.Second)), func(ctx context.Context) error {
		_, err := w.write(ctx, c, func(*appsv1.StatefulSet) setWrite { return setWrite{strategy: &reason} })
		if fault.Is(err, fault.Transient) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
}

// setStrategyUnlessEdited sets the strategy for the pod template of checked. Under OnDelete, a template that
// was edited since would reach every lost pod.
func (w *statefulSet) setStrategyUnlessEdited(ctx context.Context, checked *appsv1.StatefulSet, reason Override, c Change) error {
	edited := func(now *appsv1.StatefulSet) bool {
		return reason != "" && !apiequality.Semantic.DeepEqual(now.Spec.Template, checked.Spec.Template) && !control.Disabled("recheck-template")
	}
	now, err := w.write(ctx, c, func(now *appsv1.StatefulSet) setWrite {
		if edited(now) {
			return setWrite{}
		}
		return setWrite{strategy: &reason}
	})
	if err != nil || !edited(now) {
		return err
	}
	return fault.New(fault.Refused, "the pod template of StatefulSet %s was changed during the restart, so no pod was deleted", w.name).
		Hint("to deploy the changed template, run: %s", remedy.Roll())
}

// replace deletes pods and, with wait, returns only when their successors exist.
func (w *statefulSet) replace(ctx context.Context, pods []Replacement, wait bool, c Change) error {
	for _, p := range pods {
		if err := kube.Repeat(ctx, func() error { return w.deleteInTime(ctx, p, c) }); err != nil {
			return err
		}
	}
	if !wait {
		return nil
	}
	for _, p := range pods {
		if err := w.awaitSuccessor(ctx, p.Pod, c); err != nil {
			return err
		}
	}
	return nil
}

// deleteInTime deletes a pod while the run has the lock, and its checks are current.
func (w *statefulSet) deleteInTime(ctx context.Context, p Replacement, c Change) error {
	if err := c.Check(ctx); err != nil {
		return err
	}
	if !p.Deadline.IsZero() && time.Now().After(p.Deadline) {
		return fault.New(fault.Transient, "pod %s was not deleted", p.Pod.Name).Wrap(ErrLate)
	}
	return w.deletePod(ctx, p, nil)
}

// deletePod deletes exactly this pod, and never by force. A pod that is gone is no error.
func (w *statefulSet) deletePod(ctx context.Context, r Replacement, dryRun []string) error {
	p := r.Pod
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &p.UID}, DryRun: dryRun}
	if r.GraceSeconds > 0 {
		options.GracePeriodSeconds = &r.GraceSeconds
	}
	err := w.clients.Kube.CoreV1().Pods(w.clients.Namespace).Delete(ctx, p.Name, options)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return kube.Explain(err, "delete", "pods", w.clients.Namespace, p.Name)
}

// MayRestart implements Workloads.
func (w sets) MayRestart(ctx context.Context, p *corev1.Pod) error {
	return kube.Repeat(ctx, func() error {
		return (&statefulSet{clients: w.client.Of(p)}).deletePod(ctx, Replacement{Pod: p}, []string{metav1.DryRunAll})
	})
}

// terminationSlack is how long a pod may exist after its grace period has ended.
const terminationSlack = 2 * time.Minute

// StuckTerminating is the error for a pod that outlives its grace period, as one on an
// unreachable node does.
func StuckTerminating(p *corev1.Pod) error {
	return fault.New(fault.TimedOut, "pod %s on node %s is still terminating after its grace period", p.Name, p.Spec.NodeName).
		Hint("%s", LostNodeAdvice(p))
}

// awaitSuccessor waits until a deleted pod's successor exists.
func (w *statefulSet) awaitSuccessor(ctx context.Context, p *corev1.Pod, c Change) error {
	began, limit := time.Now(), terminationSlack
	return retry.Do(ctx, retry.NewConstant(200*time.Millisecond), func(ctx context.Context) error {
		now, err := w.clients.Kube.CoreV1().Pods(w.clients.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			held := w.startHeldBack(ctx, c)
			if fault.Is(held, fault.LockLost) {
				return held
			}
			err = errors.Join(fault.New(fault.TimedOut, "StatefulSet %s has not recreated pod %s", w.name, p.Name).Hint("%s", remedy.Kubectl("describe statefulset %s", w.name)), held)
		case err != nil:
			if err = kube.Explain(err, "get", "pods", w.clients.Namespace, p.Name); !fault.Is(err, fault.Transient) {
				return err
			}
		case now.UID != p.UID:
			return nil
		default:
			// The API server sets the grace period only when the pod is deleted.
			if s := now.DeletionGracePeriodSeconds; s != nil {
				limit = terminationSlack + time.Duration(*s)*time.Second
			}
			err = StuckTerminating(now)
		}
		if time.Since(began) > limit {
			return err
		}
		return retry.RetryableError(err)
	})
}
