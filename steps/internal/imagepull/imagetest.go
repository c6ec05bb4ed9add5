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

// This file tests an upgrade's image in a helper pod, long before the upgrade. The periodic reconciliation starts the
// test, and reads its result in a later pass.

// ImageTest is the state of the test of an upgrade's image. The zero value means that no test is possible now.
type ImageTest struct {
	Running, Passed bool
	// Cause is why the image has failed the test; empty if it has not.
	Cause string
}

// PollImageTest starts the test of an image on one validator's Kubernetes node, or returns the state of a running test.
// It does not wait. The helper pod stays until EndImageTest, so that the kubelet retries a failed pull.
func PollImageTest(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, image string) (ImageTest, error) {
	host := imageTestHost(nodeStates)
	if len(host) == 0 {
		return ImageTest{}, nil
	}
	pod, err := session.ClientsOf(host[0]).Kube.CoreV1().Pods(session.Clients.Namespace).Get(ctx, pullpod.NameForPod(nodeStates.ByOrdinal[host[0]].Pod),
		metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err): // there is no helper pod, so start the test below
	case err != nil:
		return ImageTest{}, err
	case pod.Annotations[testedImageAnnotation] == "" && session.Now().Sub(pod.CreationTimestamp.Time) < pullPodProtectionTime:
		// The pod has the same name, but pulls images for a restart.
		return ImageTest{}, nil
	case pod.Annotations[testedImageAnnotation] == image:
		passed, cause := pullpod.ImageTestResult(pod)
		if rejected := !passed && cause == "" && pod.Status.Phase == corev1.PodFailed; !rejected {
			return ImageTest{Running: !passed, Passed: passed, Cause: cause}, nil
		}
		deleteHelperPods(ctx, session, nodeStates, host) // the pod has failed for a cause other than the image; the next reconciliation tries again
		return ImageTest{}, nil
	default: // the pod tests another image, or was left behind by a run
		deleteHelperPods(ctx, session, nodeStates, host)
	}
	err = startImageTest(ctx, session, nodeStates, host[0], image)
	return ImageTest{Running: err == nil}, err
}

// pullPodProtectionTime is how long an image test leaves alone a helper pod that Pull has created. The two kinds of
// helper pods have the same name, so the test would have to delete that pod first. But the pod might still be in use. A
// run that waits for an upgrade pulls images without holding the network's lock, so it can be active at the same time
// as the reconciliation.
const pullPodProtectionTime = 10 * time.Minute

// EndImageTest deletes the helper pod of an image test.
func EndImageTest(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates) {
	deleteHelperPods(ctx, session, nodeStates, imageTestHost(nodeStates))
}

// testedImageAnnotation stores the tested image, because an admission webhook may rewrite the container's image.
const testedImageAnnotation = "rollcall.dev/tried-image"

// imageTestHost returns the validator on whose Kubernetes node the test runs: the first validator with a scheduled pod.
// The result has one element, or none.
func imageTestHost(nodeStates *workload.NodeStates) roster.Ordinals {
	candidates := slices.DeleteFunc(nodeStates.ExpectedValidators(), func(o int) bool {
		pod := nodeStates.ByOrdinal[o].Pod
		return pod == nil || pod.DeletionTimestamp != nil ||
			pod.Spec.NodeName == "" || workload.IsKubernetesNodeLost(pod) || nodeStates.Layout.LacksPodTemplate(o)
	})
	return candidates[:min(1, len(candidates))]
}

func startImageTest(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, ordinal int, image string) error {
	settings, err := helperpod.Parse(session.Common.HelperPods)
	if err != nil {
		return err
	}
	set, err := workload.StatefulSetOf(ctx, session.Clients, nodeStates.Layout, ordinal)
	if err != nil {
		return err
	}
	pod := pullpod.NewImageTest(nodeStates.ByOrdinal[ordinal].Pod, &set.Spec.Template.Spec, workload.TemplateNodeContainer(set), image)
	pod.Annotations[testedImageAnnotation] = image
	settings.ApplyToPullPod(pod)
	_, err = session.ClientsOf(ordinal).Kube.CoreV1().Pods(session.Clients.Namespace).Create(ctx, pod,
		metav1.CreateOptions{FieldManager: fieldmanager.RollcallName})
	return err
}
