package workload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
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
	// GraceSeconds replaces the pod's own grace period if it is positive, except in a Deployment.
	GraceSeconds int64
	// Pin keeps the OnDelete strategy afterwards if the revision needed it, so that later pods get that revision too.
	Pin bool
	// Surplus is true if a scale-down follows, so that no successor is intended.
	Surplus bool
	// Deadline is when the checks that permit the deletion expire. Zero means never.
	Deadline time.Time
	// Recheck repeats a check immediately before the deletion, which its error prevents. It may be nil.
	Recheck func(context.Context) error
}

// recheck runs Recheck, if there is one.
func (r Replacement) recheck(ctx context.Context) error {
	if r.Recheck == nil {
		return nil
	}
	return r.Recheck(ctx)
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

// sets changes the workloads of a network.
type sets struct {
	client *kube.Clients
	order  roster.Order
	// tolerates accepts the nodes that List may report as unknown; nil accepts none.
	tolerates func(ordinal int) bool
	templates *sync.Map // see deployment
}

// concurrentSets bounds the workloads that are changed concurrently. Sequential changes would be slow: each waits for
// the controller, and a pod may take its whole grace period to stop.
const concurrentSets = 32

func (w sets) of(ordinal int) *statefulSet {
	return &statefulSet{w.client.In(w.order.Cluster(ordinal)), w.order.StatefulSet(ordinal)}
}

// OwnerOf returns the workload that would replace a pod; the zero value for none.
func OwnerOf(p *corev1.Pod) roster.Workload {
	switch owner := metav1.GetControllerOfNoCopy(p); {
	case owner == nil:
	case DeploymentOf(p) != "":
		return roster.Workload{Kind: roster.Deployment, Name: DeploymentOf(p)}
	case owner.Kind == string(roster.StatefulSet):
		return roster.Workload{Kind: roster.StatefulSet, Name: owner.Name}
	case p.GenerateName == "":
		return roster.Workload{Kind: roster.OperatorPod, Name: p.Name}
	}
	return roster.Workload{}
}

// Recreate implements Workloads.
func (w sets) Recreate(ctx context.Context, all []Replacement, c Change) error {
	nodes, pods := w.order.Workloads(), map[roster.Workload][]Replacement{}
	for _, r := range all {
		owner := OwnerOf(r.Pod)
		if _, known := nodes[owner]; !known {
			return fault.New(fault.Refused, "pod %s belongs to none of the network's workloads, so Rollcall does not restart it", r.Pod.Name).
				Hint("restart it with the tool that manages its workload")
		}
		pods[owner] = append(pods[owner], r)
	}
	owners := slices.SortedFunc(maps.Keys(pods), roster.Workload.Compare)
	errs := concurrent.Map(owners, concurrentSets, func(owner roster.Workload) error {
		owned := pods[owner]
		switch node := nodes[owner]; owner.Kind {
		case roster.Deployment:
			return w.deployment(node).recreate(ctx, owned[0], c)
		case roster.OperatorPod:
			return deleteInTime(ctx, w.client.In(w.order.Cluster(node)), owned[0], c)
		default:
			return w.of(node).recreateByRevision(ctx, owned, c)
		}
	})
	return errors.Join(errs...)
}

func (w *statefulSet) recreateByRevision(ctx context.Context, all []Replacement, c Change) error {
	if all[0].Surplus {
		return w.replace(ctx, all, false, c)
	}
	pods := map[string][]Replacement{}
	for _, r := range all {
		pods[r.Revision] = append(pods[r.Revision], r)
	}
	for i, revision := range slices.Sorted(maps.Keys(pods)) {
		if err := w.recreate(ctx, pods[revision], revision, i < len(pods)-1, c); err != nil {
			return err
		}
	}
	return nil
}

// restoreLimit bounds the restoration of the update strategy after the run was interrupted.
const restoreLimit = 10 * time.Second

// recreate deletes pods under the update strategy that gives their successors the revision. With strategyChangesNext,
// it waits until the successors exist.
func (w *statefulSet) recreate(ctx context.Context, pods []Replacement, revision string, strategyChangesNext bool, c Change) (err error) {
	s, err := w.awaitObserved(ctx)
	if err != nil {
		return err
	}
	if err := w.object().checkToken(s, "restart pods of", c); err != nil {
		return err
	}
	var needed Override
	switch {
	case paused(s) && revision == nextRevision(s, 0):
		return w.replace(ctx, pods, strategyChangesNext || override(s) == OverrideRestart, c)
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
	if override(s) == OverridePinned && Replicas(s) > 1 { // a single pod that has returned to its revision needs no pin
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

// restoreStrategy sets the update strategy even if ctx is canceled. It retries failed requests, because a leftover
// OnDelete would give the latest template to every recreated pod.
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

// setStrategyUnlessEdited sets the update strategy, unless the pod template differs from that of checked. Under
// OnDelete, such an unchecked template would reach every recreated pod.
func (w *statefulSet) setStrategyUnlessEdited(ctx context.Context, checked *appsv1.StatefulSet, reason Override, c Change) error {
	edited := func(now *appsv1.StatefulSet) bool {
		return reason != "" && !apiequality.Semantic.DeepEqual(now.Spec.Template, checked.Spec.Template) &&
			!control.Disabled("recheck-template")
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
		if err := deleteInTime(ctx, w.clients, p, c); err != nil {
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
func deleteInTime(ctx context.Context, clients *kube.Clients, p Replacement, c Change) error {
	return kube.Repeat(ctx, func() error {
		if err := p.recheck(ctx); err != nil {
			return err
		}
		if err := c.before(p.Deadline, "pod "+p.Pod.Name+" was not deleted").Check(ctx); err != nil {
			return err
		}
		return deletePod(ctx, clients, p, nil)
	})
}

// deletePod deletes exactly this pod, and never by force. A pod that is gone is no error.
func deletePod(ctx context.Context, c *kube.Clients, r Replacement, dryRun []string) error {
	p := r.Pod
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &p.UID}, DryRun: dryRun}
	if r.GraceSeconds > 0 {
		options.GracePeriodSeconds = &r.GraceSeconds
	}
	err := c.Kube.CoreV1().Pods(c.Namespace).Delete(ctx, p.Name, options)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return kube.Explain(err, "delete", "pods", c.Namespace, p.Name)
}

// MayRestart implements Workloads.
func (w sets) MayRestart(ctx context.Context, p *corev1.Pod) error {
	if name := DeploymentOf(p); name != "" {
		return deployment{clients: w.client.Of(p), name: name}.mayRestart(ctx)
	}
	return kube.Repeat(ctx, func() error {
		return deletePod(ctx, w.client.Of(p), Replacement{Pod: p}, []string{metav1.DryRunAll})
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
			missing := fault.New(fault.TimedOut, "StatefulSet %s has not recreated pod %s", w.name, p.Name).
				Hint("%s", remedy.Kubectl("describe statefulset %s", w.name))
			err = errors.Join(missing, held)
		case err != nil:
			err = kube.Explain(err, "get", "pods", w.clients.Namespace, p.Name)
			if !fault.Is(err, fault.Transient) {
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
