package imagepull

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/helperpod"
	"github.com/rollcall-dev/rollcall/internal/kube/pullpod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Trial is the state of the test of an upgrade's image in a helper pod. The zero value means that no test is
// possible.
type Trial struct {
	Running, Passed bool
	// Cause is why the image has failed the test; empty if it has not.
	Cause string
}

// Try starts or checks the test of an image on one validator's Kubernetes node, and does not wait. The helper pod
// stays until EndTrial, so that the kubelet retries a failed pull.
func Try(ctx context.Context, s *step.Session, u *workload.Units, image string) (Trial, error) {
	host := trialHost(u)
	if len(host) == 0 {
		return Trial{}, nil
	}
	pod, err := s.ClientsOf(host[0]).Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, pullpod.NameFor(u.Each[host[0]].Pod), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
	case err != nil:
		return Trial{}, err
	case pod.Annotations[trialAnnotation] == "" && s.Now().Sub(pod.CreationTimestamp.Time) < runPodLifetime:
		return Trial{}, nil
	case pod.Annotations[trialAnnotation] == image:
		passed, cause := pullpod.TrialResult(pod)
		if rejected := !passed && cause == "" && pod.Status.Phase == corev1.PodFailed; !rejected {
			return Trial{Running: !passed, Passed: passed, Cause: cause}, nil
		}
		remove(ctx, s, u, host) // the next reconciliation tries again
		return Trial{}, nil
	default:
		remove(ctx, s, u, host)
	}
	err = startTrial(ctx, s, u, host[0], image)
	return Trial{Running: err == nil}, err
}

// runPodLifetime is the age below which another helper pod is left alone. It may belong to a run that waits for an
// upgrade without holding the lock.
const runPodLifetime = 10 * time.Minute

// EndTrial deletes the pod of a trial.
func EndTrial(ctx context.Context, s *step.Session, u *workload.Units) {
	remove(ctx, s, u, trialHost(u))
}

// trialAnnotation stores the tested image, because an admission webhook may rewrite the container's image.
const trialAnnotation = "rollcall.dev/tried-image"

// trialHost returns the first validator that has a Kubernetes node, if there is one.
func trialHost(u *workload.Units) roster.Ordinals {
	all := slices.DeleteFunc(u.Asked(), func(o int) bool {
		pod := u.Each[o].Pod
		return pod == nil || pod.DeletionTimestamp != nil ||
			pod.Spec.NodeName == "" || workload.NodeLost(pod) || u.Order.Uneditable(o)
	})
	return all[:min(1, len(all))]
}

func startTrial(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, image string) error {
	settings, err := helperpod.Parse(s.Common.HelperPods)
	if err != nil {
		return err
	}
	set, err := workload.StatefulSetOf(ctx, s.Clients, u.Order, ordinal)
	if err != nil {
		return err
	}
	pod := pullpod.NewTrial(u.Each[ordinal].Pod, &set.Spec.Template.Spec, workload.TemplateNode(set), image)
	pod.Annotations[trialAnnotation] = image
	settings.Pull(pod)
	_, err = s.ClientsOf(ordinal).Kube.CoreV1().Pods(s.Clients.Namespace).Create(ctx, pod, metav1.CreateOptions{FieldManager: fieldmanager.Rollcall})
	return err
}
