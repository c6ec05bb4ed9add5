package restartcheck

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/schedule"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Unreachable returns an error for a pod whose deletion no kubelet would finish.
func Unreachable(p *corev1.Pod, now time.Time) error {
	if workload.NodeLost(p) {
		return fault.New(fault.TimedOut, "Kubernetes node %s of pod %s does not respond", p.Spec.NodeName, p.Name).
			Hint("%s", workload.LostNodeAdvice(p))
	}
	if problem, _ := census.PodProblem(p, now); problem == census.ReasonPodOverdue {
		return workload.StuckTerminating(p)
	}
	return nil
}

// scheduling checks that the pod's Kubernetes node responds, and that a node would accept the new pod.
func (s *subject) scheduling(ctx context.Context) (Result, error) {
	pod := s.unit.Pod
	var lost *fault.Error
	if errors.As(Unreachable(pod, s.Now), &lost) {
		return Result{Verdict: Refused, Message: lost.Err.Error(), Fix: lost.Advice}, nil
	}
	if pod == nil || pod.Spec.NodeName == "" || control.Disabled("restart-schedulable") {
		return Result{}, nil
	}
	autoscaler := s.Network.Annotations[schedule.AutoscalerAnnotation] == "true"
	why, err := schedule.Obstacle(ctx, s.Clients.In(s.unit.Cluster), pod.Name, pod.Spec.NodeName, autoscaler, func() (*corev1.PodSpec, error) {
		if s.Revision == s.unit.Revision {
			return nil, nil
		}
		next, err := s.Template(ctx, s.Ordinal, s.Revision)
		if err != nil {
			return nil, err
		}
		return &next.Spec, nil
	})
	switch {
	case apierrors.IsForbidden(err):
		return Result{Verdict: Unknown, Message: "not checked without the optional permission to read Nodes and PersistentVolumes"}, nil
	case apierrors.IsNotFound(err), fault.Is(err, fault.Config):
		return notChecked(err), nil
	case err != nil:
		return Result{}, fault.New(fault.Transient, "whether pod %s could be scheduled again is unknown", pod.Name).Wrap(err)
	case why == "":
		return Result{}, nil
	}
	fix := remedy.New("make the node schedulable, for example with %s, then %s",
		remedy.Kubectl("uncordon %s", pod.Spec.NodeName), remedy.CommandAgain)
	if !autoscaler {
		fix = remedy.New("%s; if an autoscaler creates the node, annotate the ValidatorNetwork with %s=true",
			fix, schedule.AutoscalerAnnotation)
	}
	return Result{Verdict: Refused, Message: "its pod could not be scheduled again: " + why, Fix: fix}, nil
}
