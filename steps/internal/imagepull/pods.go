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
	// kubeletReportTimeout is how long to wait for the kubelet's first container status of a helper pod.
	kubeletReportTimeout = 30 * time.Second
	// registryOutageTimeout is how long pull errors are tolerated for an image that the Kubernetes node has cached. It
	// is long enough for the kubelet's first retry.
	//
	// The timeout does not apply to an image that must be downloaded. Suppose that the first attempt fails, and the
	// retry downloads the image for minutes. The pod reports the error of the first attempt for all that time, so the
	// timeout would end a download that works.
	registryOutageTimeout = 20 * time.Second
)

// puller creates, polls and deletes the helper pods of one call of Pull. A helper pod runs on a chain node's Kubernetes
// node, only to make the kubelet pull the images of the chain node's next pod.
type puller struct {
	session     *step.Session
	nodeStates  *workload.NodeStates
	timeout     time.Duration
	startedKeys map[string]bool // the results of requiredImages.key for which a helper pod was started
	Result
}

// helperPull is the state of one helper pod that pulls images.
type helperPull struct {
	requiredImages
	name string
	uid  types.UID
	// failure is the kubelet's latest pull error, and failingSince is the time of its first error.
	failure      *Failure
	failingSince time.Time
}

func (p *puller) podClient(ordinal int) typedcorev1.PodInterface {
	return p.session.ClientsOf(ordinal).Kube.CoreV1().Pods(p.session.Clients.Namespace)
}

func (p *puller) warn(message remedy.Advice) {
	p.session.Warn(message)
	p.Warnings = append(p.Warnings, message)
}

func (p *puller) pullAndWait(ctx context.Context, restarts []restartcheck.Restart, scope Scope) error {
	started, err := p.startHelperPods(ctx, restarts, scope)
	defer p.deleteOwnHelperPods(ctx, started)
	forbidden := apierrors.IsForbidden(err) && kube.AdmissionAdvice(err.Error()).IsEmpty()
	switch {
	case ctx.Err() != nil || fault.HasCode(err, fault.LockLost):
		return err
	case forbidden && !p.session.HasRunPermissions():
		p.warn(remedy.Text("this dry run does not test the image pulls, because you do not have permission to create pods"))
	case forbidden:
		p.warn(remedy.New("images are not pulled in advance: permission to create pods is missing; an administrator can grant it with: %s", remedy.ApplyRBAC()))
	case err != nil:
		p.warn(remedy.New("images are not pulled in advance: %s", step.ToleratedErrorAdvice(err)))
	}
	if len(started) == 0 {
		return nil
	}
	p.Waited = true
	return p.awaitPulls(ctx, started)
}

// startHelperPods creates one pod for each Kubernetes node, list of images and set of credentials.
func (p *puller) startHelperPods(ctx context.Context, restarts []restartcheck.Restart, scope Scope) (started []*helperPull, _ error) {
	for _, restart := range restarts {
		nodeState := p.nodeStates.ByOrdinal[restart.Ordinal]
		if nodeState.Pod == nil || nodeState.Pod.DeletionTimestamp != nil ||
			nodeState.Pod.Spec.NodeName == "" || p.session.Layout.LacksPodTemplate(restart.Ordinal) {
			continue
		}
		required, err := findRequiredImages(ctx, p.session.RestartChecker(p.nodeStates), restart, scope)
		if err != nil {
			return started, err
		}
		if len(required.images()) == 0 || p.startedKeys[required.key(nodeState)] {
			continue
		}
		p.startedKeys[required.key(nodeState)] = true
		pod, err := p.createHelperPod(ctx, required)
		if err != nil {
			return started, err
		}
		p.session.Log.Info("pulling "+strings.Join(required.images(), ", "), "node", nodeState.Pod.Spec.NodeName)
		started = append(started, &helperPull{requiredImages: required, name: pod.Name, uid: pod.UID})
	}
	return started, nil
}

func (p *puller) createHelperPod(ctx context.Context, required requiredImages) (*corev1.Pod, error) {
	settings, err := helperpod.Parse(p.session.Common.HelperPods)
	if err == nil && p.session.LockHold != nil {
		err = p.session.LockHold.Check(ctx)
	}
	if err != nil {
		return nil, err
	}
	pod := pullpod.New(p.nodeStates.ByOrdinal[required.ordinal].Pod, required.nextSpec, required.images())
	settings.ApplyToPullPod(pod)
	options := metav1.CreateOptions{FieldManager: fieldmanager.RollcallName}
	created, err := p.podClient(required.ordinal).Create(ctx, pod, options)
	// If a pod with this name exists, an image test (see PollImageTest) or a killed run has left it, so replace it. A
	// dry run must not do that: it does not hold the network's lock, so a real run might be using the pod right now.
	if apierrors.IsAlreadyExists(err) && !p.session.Common.DryRun {
		deleteHelperPods(ctx, p.session, p.nodeStates, roster.Ordinals{required.ordinal})
		return p.podClient(required.ordinal).Create(ctx, pod, options)
	}
	return created, err
}

// deleteOwnHelperPods deletes the helper pods of this call by UID. If this call belongs to a dry run, a real run might
// have replaced a helper pod with its own pod of the same name, which must stay.
func (p *puller) deleteOwnHelperPods(ctx context.Context, pulls []*helperPull) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	for _, pull := range pulls {
		// Best effort.
		_ = p.podClient(pull.ordinal).Delete(ctx, pull.name, *metav1.NewPreconditionDeleteOptions(string(pull.uid)))
	}
}

// deleteHelperPods deletes the helper pods of the given chain nodes. It ignores errors, because Kubernetes
// garbage-collects a remaining helper pod together with the chain node's pod.
func deleteHelperPods(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, ordinals roster.Ordinals) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	for _, o := range ordinals {
		_ = session.ClientsOf(o).Kube.CoreV1().Pods(session.Clients.Namespace).Delete(ctx, pullpod.NameForPod(nodeStates.ByOrdinal[o].Pod),
			metav1.DeleteOptions{})
	}
}

// awaitPulls waits for the pulls, and records the first failure.
func (p *puller) awaitPulls(ctx context.Context, started []*helperPull) error {
	startTime, unfinished := time.Now(), slices.Clone(started)
	err := p.session.Wait(ctx, "the new images", p.timeout, time.Second, func(ctx context.Context) (step.PollResult, error) {
		for _, current := range slices.Clone(unfinished) {
			ended, err := p.poll(ctx, current, time.Since(startTime))
			if err != nil || p.Failure != nil {
				return step.DoneIf(err == nil, "the pod that pulls the images"), err
			}
			if ended {
				unfinished = slices.DeleteFunc(unfinished, func(other *helperPull) bool { return other == current })
			}
		}
		return step.DoneIf(len(unfinished) == 0, plan.CountNoun(len(unfinished), "pull")+" to finish"), nil
	})
	if ctx.Err() != nil || !fault.HasCode(err, fault.TimedOut) {
		return err
	}
	for _, pull := range unfinished {
		p.Failure = cmp.Or(p.Failure, pull.failure)
	}
	// A pull that hangs counts as a failure, because the next pod and a rollback would hang on it too. This does not
	// apply if p.timeout is short, as it is just before an upgrade, because even a healthy pull might exceed that
	// timeout.
	i := slices.IndexFunc(unfinished, func(pull *helperPull) bool { return len(pull.pulledAlways) > 0 })
	if p.Failure == nil && i >= 0 && p.timeout >= kubeletReportTimeout {
		p.Failure = &Failure{Ordinal: unfinished[i].ordinal, Image: unfinished[i].pulledAlways[0],
			Cause: "the pull has not ended within " + p.timeout.Round(time.Second).String()}
	}
	if p.Failure == nil {
		p.warn(remedy.New("the run continues although not all images are pulled: %s", step.ToleratedErrorAdvice(err)))
	}
	return nil
}

// poll reports whether a pull has succeeded, or has ended without a result. It records a permanent failure in
// p.Failure.
func (p *puller) poll(ctx context.Context, pull *helperPull, age time.Duration) (ended bool, _ error) {
	pod, err := p.podClient(pull.ordinal).Get(ctx, pull.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && pod.UID != pull.uid {
		pod = &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Deleted"}}
	} else if err != nil {
		return false, kube.WrapAPIError(err, "get", "pods", p.session.Clients.Namespace, pull.name)
	}
	pulled, diagnosis := pullpod.Progress(pod)
	switch {
	case pulled:
		return true, nil
	case pod.Status.Phase == corev1.PodFailed, len(pod.Status.ContainerStatuses) == 0 && age > kubeletReportTimeout:
		p.warn(remedy.New("pod %s has not pulled the images on Kubernetes node %s: %s",
			pull.name, p.nodeStates.ByOrdinal[pull.ordinal].Pod.Spec.NodeName, cmp.Or(pod.Status.Reason, "the kubelet has not started it")))
		return true, nil
	case diagnosis.Text == "":
		return false, nil
	}
	if pull.failure == nil {
		pull.failingSince = time.Now()
	}
	// Do not overwrite a known cause with a vague one: the message of ImagePullBackOff does not always repeat the
	// cause.
	if pull.failure == nil || diagnosis.Persistence != workload.ProblemUnknown {
		image := cmp.Or(workload.UnpullableImage(pod), pull.images()[0])
		pull.failure = &Failure{Ordinal: pull.ordinal, Image: image, Cause: diagnosis.Text,
			CausedByTemplate: pull.isNewInRevision(image)}
	}
	outage := len(pull.pulledOnce) == 0 && time.Since(pull.failingSince) >= registryOutageTimeout
	if diagnosis.Persistence == workload.ProblemPermanent || outage {
		p.Failure = pull.failure
	}
	return false, nil
}
