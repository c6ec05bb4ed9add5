package imagepull

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/kube/pullpod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	// kubeletLimit is how long a kubelet may take to report on a new pod.
	kubeletLimit = 30 * time.Second
	// outageLimit is how long the pull of a cached image may keep failing. It includes the kubelet's first retry. It
	// does not apply to a new image, whose pod keeps reporting the previous error while a download is in progress.
	outageLimit = 20 * time.Second
)

// puller creates, follows and deletes the pods of one call of Pull.
type puller struct {
	s     *step.Session
	units *workload.Units
	limit time.Duration
	seen  map[string]bool // by needs.key
	Result
}

// pull is the state of one helper pod that pulls images.
type pull struct {
	imageNeeds
	name string
	uid  types.UID
	// failure is the kubelet's latest pull error, and failingSince the time of its first.
	failure      *Failure
	failingSince time.Time
}

func (p *puller) pods(ordinal int) typedcorev1.PodInterface {
	return p.s.ClientsOf(ordinal).Kube.CoreV1().Pods(p.s.Clients.Namespace)
}

func (p *puller) warn(message remedy.Advice) {
	p.s.Warn(message)
	p.Unchecked = append(p.Unchecked, message)
}

func (p *puller) pull(ctx context.Context, restarts []restartcheck.Restart, scope Scope) error {
	started, err := p.start(ctx, restarts, scope)
	defer p.remove(ctx, started)
	forbidden := apierrors.IsForbidden(err) && kube.Refusal(err.Error()).Empty()
	switch {
	case ctx.Err() != nil || fault.Is(err, fault.LockLost):
		return err
	case forbidden && !p.s.HasRunAccount():
		p.warn(remedy.Text("this dry run does not test the image pulls, because you do not have permission to create pods"))
	case forbidden:
		p.warn(remedy.New("images are not pulled in advance: permission to create pods is missing; an administrator can grant it with: %s", remedy.ApplyRBAC()))
	case err != nil:
		p.warn(remedy.New("images are not pulled in advance: %s", step.Tolerated(err)))
	}
	if len(started) == 0 {
		return nil
	}
	p.Waited = true
	return p.await(ctx, started)
}

// start creates one pod for each Kubernetes node, list of images and set of credentials.
func (p *puller) start(ctx context.Context, restarts []restartcheck.Restart, scope Scope) (started []*pull, _ error) {
	for _, r := range restarts {
		unit := p.units.Each[r.Ordinal]
		if unit.Pod == nil || unit.Pod.DeletionTimestamp != nil ||
			unit.Pod.Spec.NodeName == "" || p.s.Order.Uneditable(r.Ordinal) {
			continue
		}
		n, err := needsOf(ctx, p.s.Checks(p.units), r, scope)
		if err != nil {
			return started, err
		}
		if len(n.images()) == 0 || p.seen[n.key(unit)] {
			continue
		}
		p.seen[n.key(unit)] = true
		pod, err := p.create(ctx, n)
		if err != nil {
			return started, err
		}
		p.s.Log.Info("pulling "+strings.Join(n.images(), ", "), "node", unit.Pod.Spec.NodeName)
		started = append(started, &pull{imageNeeds: n, name: pod.Name, uid: pod.UID})
	}
	return started, nil
}

func (p *puller) create(ctx context.Context, n imageNeeds) (*corev1.Pod, error) {
	settings, err := helperpod.Parse(p.s.Common.HelperPods)
	if err == nil && p.s.Held != nil {
		err = p.s.Held.Check(ctx)
	}
	if err != nil {
		return nil, err
	}
	pod := pullpod.New(p.units.Each[n.ordinal].Pod, n.next, n.images())
	settings.Pull(pod)
	options := metav1.CreateOptions{FieldManager: fieldmanager.Rollcall}
	created, err := p.pods(n.ordinal).Create(ctx, pod, options)
	// The existing pod was left by an image test (see Try) or a killed run, and is replaced. A dry run keeps it, because
	// it holds no lock and the pod may belong to an active run.
	if apierrors.IsAlreadyExists(err) && !p.s.Common.DryRun {
		remove(ctx, p.s, p.units, roster.Ordinals{n.ordinal})
		return p.pods(n.ordinal).Create(ctx, pod, options)
	}
	return created, err
}

// remove deletes the helper pods of this call by UID, because a real run may have replaced a dry run's pod.
func (p *puller) remove(ctx context.Context, pulls []*pull) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	for _, pull := range pulls {
		_ = p.pods(pull.ordinal).Delete(ctx, pull.name, *metav1.NewPreconditionDeleteOptions(string(pull.uid))) // best effort
	}
}

// remove deletes the helper pods of nodes. It ignores errors, because a remaining helper pod is garbage-collected
// with the node's pod.
func remove(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	for _, o := range ordinals {
		_ = s.ClientsOf(o).Kube.CoreV1().Pods(s.Clients.Namespace).Delete(ctx, pullpod.NameFor(u.Each[o].Pod), metav1.DeleteOptions{})
	}
}

// await waits for the pulls, and records the first failure.
func (p *puller) await(ctx context.Context, started []*pull) error {
	began, left := time.Now(), slices.Clone(started)
	err := p.s.Wait(ctx, "the new images", p.limit, time.Second, func(ctx context.Context) (step.Outcome, error) {
		for _, current := range slices.Clone(left) {
			ended, err := p.poll(ctx, current, time.Since(began))
			if err != nil || p.Failure != nil {
				return step.DoneIf(err == nil, "the pod that pulls the images"), err
			}
			if ended {
				left = slices.DeleteFunc(left, func(other *pull) bool { return other == current })
			}
		}
		return step.DoneIf(len(left) == 0, plan.Count(len(left), "pull")+" to finish"), nil
	})
	if ctx.Err() != nil || !fault.Is(err, fault.TimedOut) {
		return err
	}
	for _, pull := range left {
		p.Failure = cmp.Or(p.Failure, pull.failure)
	}
	// A pull that hangs counts as a failure, because the next pod and a rollback would hang on it too. The exception is
	// a short limit, as just before an upgrade, whose expiry proves nothing.
	i := slices.IndexFunc(left, func(pull *pull) bool { return len(pull.always) > 0 })
	if p.Failure == nil && i >= 0 && p.limit >= kubeletLimit {
		p.Failure = &Failure{Ordinal: left[i].ordinal, Image: left[i].always[0], Cause: "the pull has not ended within " + p.limit.Round(time.Second).String()}
	}
	if p.Failure == nil {
		p.warn(remedy.New("the run continues although not all images are pulled: %s", step.Tolerated(err)))
	}
	return nil
}

// poll reports whether a pull has succeeded, or has ended without a result. It records a permanent failure in
// p.Failure.
func (p *puller) poll(ctx context.Context, pull *pull, age time.Duration) (ended bool, _ error) {
	pod, err := p.pods(pull.ordinal).Get(ctx, pull.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && pod.UID != pull.uid {
		pod = &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Deleted"}}
	} else if err != nil {
		return false, kube.Explain(err, "get", "pods", p.s.Clients.Namespace, pull.name)
	}
	pulled, trouble := pullpod.Progress(pod)
	switch {
	case pulled:
		return true, nil
	case pod.Status.Phase == corev1.PodFailed, len(pod.Status.ContainerStatuses) == 0 && age > kubeletLimit:
		p.warn(remedy.New("pod %s has not pulled the images on Kubernetes node %s: %s",
			pull.name, p.units.Each[pull.ordinal].Pod.Spec.NodeName, cmp.Or(pod.Status.Reason, "the kubelet has not started it")))
		return true, nil
	case trouble.Text == "":
		return false, nil
	}
	if pull.failure == nil {
		pull.failingSince = time.Now()
	}
	if pull.failure == nil || trouble.Outlook != workload.Unclear { // a back-off may not repeat the cause
		image := cmp.Or(workload.FailedPull(pod), pull.images()[0])
		pull.failure = &Failure{Ordinal: pull.ordinal, Image: image, Cause: trouble.Text, OfTemplate: pull.introduces(image)}
	}
	outage := len(pull.once) == 0 && time.Since(pull.failingSince) >= outageLimit
	if trouble.Outlook == workload.Lasting || outage {
		p.Failure = pull.failure
	}
	return false, nil
}
