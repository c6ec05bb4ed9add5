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

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file restarts chain nodes by deleting their pods. For a StatefulSet, it first sets the update strategy under
// which the controller recreates the pod with the requested revision, and restores the strategy afterwards:
//   - Under a partition above all ordinals, the new pod gets the old revision, status.currentRevision.
//   - Under OnDelete, the new pod gets the latest pod template, status.updateRevision.
//
// A pin is an OnDelete that Rollcall leaves in place after the restart, until all pods have the latest template.

// Replacement is a pod to delete, and the revision that the recreated pod (its successor) must have.
type Replacement struct {
	Pod      *corev1.Pod
	Revision string
	// GraceSeconds replaces the pod's own grace period if it is positive, except in a Deployment.
	GraceSeconds int64
	// KeepPinned matters only if Rollcall must switch the StatefulSet to OnDelete so that the successor gets Revision.
	// If it is true, OnDelete stays in place after the restart (the StatefulSet is pinned), so that pods that are
	// recreated later get that revision too.
	KeepPinned bool
	// ScaleDownFollows is true if a scale-down follows, so that no successor is intended.
	ScaleDownFollows bool
	// Deadline is when the checks that permit the deletion expire. Zero means never.
	Deadline time.Time
	// Recheck is called immediately before the deletion. If it returns an error, the pod is not deleted. It may be nil.
	Recheck func(context.Context) error
}

// recheck runs Recheck, if there is one.
func (r Replacement) recheck(ctx context.Context) error {
	if r.Recheck == nil {
		return nil
	}
	return r.Recheck(ctx)
}

// ErrChecksExpired is the error for a pod that was not deleted, because its Deadline had passed.
var ErrChecksExpired = errors.New("the checks for the restart are outdated")

// Revision returns the StatefulSet revision of a pod; empty for nil.
func Revision(pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	return pod.Labels[appsv1.ControllerRevisionHashLabelKey]
}

// commonWorkloads has the methods of Workloads that are the same whether the validators share a StatefulSet or have
// separate workloads.
type commonWorkloads struct {
	client *kube.Clients
	layout roster.Layout
	// toleratesUnreadableCluster reports whether the caller of List accepts that a node's cluster cannot be read. If it is nil,
	// the caller accepts that for no node.
	toleratesUnreadableCluster func(ordinal int) bool
	replicaSetTemplates        *sync.Map // the cache for deployment.templates
}

// maxConcurrentWorkloads bounds the workloads that are changed concurrently. Sequential changes would be slow: each
// waits for the controller, and a pod may take its whole grace period to stop.
const maxConcurrentWorkloads = 32

func (w commonWorkloads) statefulSetFor(ordinal int) *statefulSet {
	return &statefulSet{w.client.ForCluster(w.layout.Cluster(ordinal)), w.layout.StatefulSetName(ordinal)}
}

// OwnerOf returns the workload that would replace a pod; the zero value for none.
func OwnerOf(pod *corev1.Pod) roster.Workload {
	switch owner := metav1.GetControllerOfNoCopy(pod); {
	case owner == nil:
	case DeploymentOf(pod) != "":
		return roster.Workload{Kind: roster.Deployment, Name: DeploymentOf(pod)}
	case owner.Kind == string(roster.StatefulSet):
		return roster.Workload{Kind: roster.StatefulSet, Name: owner.Name}
	case pod.GenerateName == "":
		return roster.Workload{Kind: roster.OperatorPod, Name: pod.Name}
	}
	return roster.Workload{}
}

// Recreate implements Workloads.
func (w commonWorkloads) Recreate(ctx context.Context, replacements []Replacement, auth WriteAuth) error {
	ordinalByWorkload, podsByWorkload := w.layout.Workloads(), map[roster.Workload][]Replacement{}
	for _, r := range replacements {
		owner := OwnerOf(r.Pod)
		if _, known := ordinalByWorkload[owner]; !known {
			return fault.New(fault.Refused, "pod %s belongs to none of the network's workloads, so Rollcall does not restart it", r.Pod.Name).
				WithAdvice("restart it with the tool that manages its workload")
		}
		podsByWorkload[owner] = append(podsByWorkload[owner], r)
	}
	owners := slices.SortedFunc(maps.Keys(podsByWorkload), roster.Workload.Compare)
	errs := concurrent.Map(owners, maxConcurrentWorkloads, func(owner roster.Workload) error {
		owned := podsByWorkload[owner]
		switch node := ordinalByWorkload[owner]; owner.Kind {
		case roster.Deployment:
			return w.deployment(node).recreate(ctx, owned[0], auth)
		case roster.OperatorPod:
			return deleteIfStillAllowed(ctx, w.client.ForCluster(w.layout.Cluster(node)), owned[0], auth)
		default:
			return w.statefulSetFor(node).recreateByRevision(ctx, owned, auth)
		}
	})
	return errors.Join(errs...)
}

// recreateByRevision restarts the pods in groups, one for each requested revision, because each revision may need
// another update strategy.
func (w *statefulSet) recreateByRevision(ctx context.Context, replacements []Replacement, auth WriteAuth) error {
	if replacements[0].ScaleDownFollows {
		return w.deletePods(ctx, replacements, false /* wait */, auth)
	}
	podsByRevision := map[string][]Replacement{}
	for _, r := range replacements {
		podsByRevision[r.Revision] = append(podsByRevision[r.Revision], r)
	}
	for i, revision := range slices.Sorted(maps.Keys(podsByRevision)) {
		if err := w.recreate(ctx, podsByRevision[revision], revision, i < len(podsByRevision)-1, auth); err != nil {
			return err
		}
	}
	return nil
}

// restoreStrategyTimeout bounds the restoration of the update strategy after the run was interrupted.
const restoreStrategyTimeout = 10 * time.Second

// recreate deletes pods under the update strategy that gives their successors the revision.
//
// The controller picks the revision only when it creates a successor, so the strategy must not change before then. If a
// change of the strategy follows, recreate therefore waits until the successors exist. strategyChangesNext is true if
// the caller is going to make such a change, for another group of pods.
func (w *statefulSet) recreate(ctx context.Context, pods []Replacement, revision string, strategyChangesNext bool, auth WriteAuth) (err error) {
	set, err := w.awaitObserved(ctx)
	if err != nil {
		return err
	}
	// Stop if a later holder of the lock, which has a higher fencing token, has changed the StatefulSet.
	if err := w.object().checkToken(set, "restart pods of", auth); err != nil {
		return err
	}
	// duringRestart and afterRestart each select a strategy: OnDelete with that reason, or the partition if they are empty.
	var duringRestart OnDeleteReason
	userChoseOnDelete := usesOnDelete(set) && onDeleteReasonOf(set) == ""
	switch {
	case isRolloutPaused(set) && revision == nextRevision(set, 0): // the present strategy already gives this revision
		return w.deletePods(ctx, pods, strategyChangesNext || onDeleteReasonOf(set) == OnDeleteForRestart, auth)
	case revision == set.Status.CurrentRevision && !userChoseOnDelete: // the partition gives this revision, so duringRestart stays empty
	case revision == set.Status.UpdateRevision && pods[0].KeepPinned && !guardswitch.DisabledByTest("pin-revision"):
		// Keep OnDelete after the restart. Under the partition, a pod that is evicted later would return with the
		// previous revision.
		duringRestart = OnDeleteForPin
	case revision == set.Status.UpdateRevision:
		duringRestart = OnDeleteForRestart
	default:
		return fault.New(fault.Refused, "StatefulSet %s cannot create a pod with revision %s: its pod template has revision %s",
			w.name, revision, set.Status.UpdateRevision).
			WithAdvice("deploy the pod template first: %s", remedy.RollOutdated())
	}
	var afterRestart OnDeleteReason
	// Restore an existing pin after the restart, because the other pods still need it. A StatefulSet with one replica
	// has no other pods.
	if onDeleteReasonOf(set) == OnDeleteForPin && Replicas(set) > 1 {
		afterRestart = OnDeleteForPin
	}
	defer func() { err = errors.Join(err, w.restoreStrategy(ctx, afterRestart, auth)) }()
	if err := w.setStrategyUnlessEdited(ctx, set, duringRestart, auth); err != nil {
		return err
	}
	if duringRestart == OnDeleteForPin {
		afterRestart = duringRestart
	}
	return w.deletePods(ctx, pods, true /* wait */, auth)
}

// restoreStrategy sets the update strategy even if ctx is canceled. It retries failed requests, because a leftover
// OnDelete would give the latest template to every recreated pod.
func (w *statefulSet) restoreStrategy(ctx context.Context, reason OnDeleteReason, auth WriteAuth) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreStrategyTimeout)
	defer cancel()
	return backoff.Retry(ctx, backoff.Within(restoreStrategyTimeout/2, retry.NewConstant(time.Second)), func(ctx context.Context) error {
		_, err := w.write(ctx, auth, func(*appsv1.StatefulSet) statefulSetWrite { return statefulSetWrite{strategy: &reason} })
		if fault.HasCode(err, fault.Transient) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
}

// setStrategyUnlessEdited sets the update strategy: OnDelete with the given reason, or the partition if reason is
// empty. checked is the StatefulSet as the caller read it.
//
// Suppose that a user has edited the pod template since that read. Under OnDelete, every recreated pod would get the
// edited template, which Rollcall has not validated. So if the template differs from checked, this function refuses to
// set OnDelete, and returns an error.
func (w *statefulSet) setStrategyUnlessEdited(ctx context.Context, checked *appsv1.StatefulSet, reason OnDeleteReason, auth WriteAuth) error {
	wasEdited := func(current *appsv1.StatefulSet) bool {
		return reason != "" && !apiequality.Semantic.DeepEqual(current.Spec.Template, checked.Spec.Template) &&
			!guardswitch.DisabledByTest("recheck-template")
	}
	current, err := w.write(ctx, auth, func(current *appsv1.StatefulSet) statefulSetWrite {
		if wasEdited(current) {
			return statefulSetWrite{}
		}
		return statefulSetWrite{strategy: &reason}
	})
	if err != nil || !wasEdited(current) {
		return err
	}
	return fault.New(fault.Refused, "the pod template of StatefulSet %s was changed during the restart, so no pod was deleted", w.name).
		WithAdvice("to deploy the changed template, run: %s", remedy.RollOutdated())
}

// deletePods deletes pods. If wait is true, it returns only when their successors exist.
func (w *statefulSet) deletePods(ctx context.Context, pods []Replacement, wait bool, auth WriteAuth) error {
	for _, p := range pods {
		if err := deleteIfStillAllowed(ctx, w.clients, p, auth); err != nil {
			return err
		}
	}
	if !wait {
		return nil
	}
	for _, p := range pods {
		if err := w.awaitSuccessor(ctx, p.Pod, auth); err != nil {
			return err
		}
	}
	return nil
}

// deleteIfStillAllowed deletes a pod, provided that the run still holds the network's lock, Recheck passes, and
// Deadline has not passed.
func deleteIfStillAllowed(ctx context.Context, clients *kube.Clients, replacement Replacement, auth WriteAuth) error {
	return kube.RetryIdempotentWrite(ctx, func() error {
		if err := replacement.recheck(ctx); err != nil {
			return err
		}
		if err := auth.withDeadline(replacement.Deadline, "pod "+replacement.Pod.Name+" was not deleted").CheckLock(ctx); err != nil {
			return err
		}
		return deletePod(ctx, clients, replacement, nil)
	})
}

// deletePod deletes the pod with exactly this UID, and never by force. It succeeds if the pod is already gone.
func deletePod(ctx context.Context, clients *kube.Clients, replacement Replacement, dryRun []string) error {
	p := replacement.Pod
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &p.UID}, DryRun: dryRun}
	if replacement.GraceSeconds > 0 {
		options.GracePeriodSeconds = &replacement.GraceSeconds
	}
	err := clients.Kube.CoreV1().Pods(clients.Namespace).Delete(ctx, p.Name, options)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return kube.WrapAPIError(err, "delete", "pods", clients.Namespace, p.Name)
}

// DryRunRestart implements Workloads.
func (w commonWorkloads) DryRunRestart(ctx context.Context, pod *corev1.Pod) error {
	if name := DeploymentOf(pod); name != "" {
		return deployment{clients: w.client.ForPod(pod), name: name}.dryRunRestart(ctx)
	}
	return kube.RetryIdempotentWrite(ctx, func() error {
		return deletePod(ctx, w.client.ForPod(pod), Replacement{Pod: pod}, []string{metav1.DryRunAll})
	})
}

// terminationSlack is how long Rollcall still waits for a pod to disappear after its grace period has ended.
const terminationSlack = 2 * time.Minute

// StuckTerminatingError returns the error for a pod that outlives its grace period, as happens on an unreachable
// Kubernetes node.
func StuckTerminatingError(pod *corev1.Pod) error {
	return fault.New(fault.TimedOut, "pod %s on node %s is still terminating after its grace period", pod.Name, pod.Spec.NodeName).
		WithAdvice("%s", LostNodeAdvice(pod))
}

// awaitSuccessor waits until a deleted pod's successor exists.
func (w *statefulSet) awaitSuccessor(ctx context.Context, pod *corev1.Pod, auth WriteAuth) error {
	startedAt, limit := time.Now(), terminationSlack
	return backoff.Retry(ctx, retry.NewConstant(200*time.Millisecond), func(ctx context.Context) error {
		current, err := w.clients.Kube.CoreV1().Pods(w.clients.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			createErr := w.createBlockedPods(ctx, auth)
			if fault.HasCode(createErr, fault.LockLost) {
				return createErr
			}
			missing := fault.New(fault.TimedOut, "StatefulSet %s has not recreated pod %s", w.name, pod.Name).
				WithAdvice("%s", remedy.Kubectl("describe statefulset %s", w.name))
			err = errors.Join(missing, createErr)
		case err != nil:
			err = kube.WrapAPIError(err, "get", "pods", w.clients.Namespace, pod.Name)
			if !fault.HasCode(err, fault.Transient) {
				return err
			}
		case current.UID != pod.UID:
			return nil
		default:
			// The API server sets the grace period only when the pod is deleted.
			if graceSeconds := current.DeletionGracePeriodSeconds; graceSeconds != nil {
				limit = terminationSlack + time.Duration(*graceSeconds)*time.Second
			}
			err = StuckTerminatingError(current)
		}
		if time.Since(startedAt) > limit {
			return err
		}
		return retry.RetryableError(err)
	})
}
