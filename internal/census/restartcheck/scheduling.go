package restartcheck

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/schedule"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks, before a chain node's pod is deleted, that the deletion can finish and that the replacement pod
// can be scheduled.

// CheckDeletionCanFinish returns an error if no kubelet would finish the deletion of a pod: its Kubernetes node is
// unreachable, or the pod is already stuck terminating.
func CheckDeletionCanFinish(pod *corev1.Pod, now time.Time) error {
	if workload.IsKubernetesNodeLost(pod) {
		return fault.New(fault.TimedOut, "Kubernetes node %s of pod %s does not respond", pod.Spec.NodeName, pod.Name).
			WithAdvice("%s", workload.LostNodeAdvice(pod))
	}
	if problem, _ := census.PodProblem(pod, now); problem == census.ReasonPodOverdue {
		return workload.StuckTerminatingError(pod)
	}
	return nil
}

// checkScheduling checks that the pod's Kubernetes node responds, and that some Kubernetes node would accept the new
// pod.
func (in *checkInput) checkScheduling(ctx context.Context) (diag.Finding, error) {
	pod := in.nodeState.Pod
	if deletionErr, ok := errors.AsType[*fault.Error](CheckDeletionCanFinish(pod, in.Now)); ok {
		return diag.Finding{Severity: diag.Failed, Message: deletionErr.Err.Error(), Advice: deletionErr.Advice}, nil
	}
	// The rest is the safety check that a running pod is not deleted if its replacement would stay Pending. Only a test
	// can disable it.
	if pod == nil || pod.Spec.NodeName == "" || guardswitch.DisabledByTest("restart-schedulable") {
		return diag.Finding{}, nil
	}
	hasAutoscaler := in.Network.Annotations[schedule.AutoscalerAnnotation] == "true"
	obstacle, err := schedule.WhyUnschedulable(ctx, in.Clients.ForCluster(in.nodeState.Cluster), pod.Name,
		pod.Spec.NodeName, hasAutoscaler, func() (*corev1.PodSpec, error) {
			if in.Revision == in.nodeState.PodRevision {
				return nil, nil // the spec does not change
			}
			next, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
			if err != nil {
				return nil, err
			}
			return &next.Spec, nil
		})
	switch {
	case apierrors.IsForbidden(err):
		return diag.Finding{Severity: diag.Unknown, Message: "not checked without the permission to read Nodes and PersistentVolumes"}, nil
	case apierrors.IsNotFound(err), fault.HasCode(err, fault.Config):
		return notChecked(err), nil
	case err != nil:
		return diag.Finding{}, fault.New(fault.Transient, "whether pod %s could be scheduled again is unknown", pod.Name).Wrap(err)
	case obstacle == "":
		return diag.Finding{}, nil
	}
	advice := remedy.New("make the node schedulable, for example with %s, then %s",
		remedy.Kubectl("uncordon %s", pod.Spec.NodeName).InCluster(in.nodeState.Cluster), remedy.RunCommandAgain)
	if !hasAutoscaler {
		advice = remedy.New("%s; if an autoscaler creates the node, annotate the ValidatorNetwork with %s=true",
			advice, schedule.AutoscalerAnnotation)
	}
	return diag.Finding{Severity: diag.Failed, Message: "its pod could not be scheduled again: " + obstacle, Advice: advice}, nil
}
