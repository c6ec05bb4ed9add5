package gate

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/schedule"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Unreachable returns an error for a pod whose deletion no kubelet would finish.
func Unreachable(p *corev1.Pod, now time.Time) error {
	if workload.NodeLost(p) {
		return fault.New(fault.TimedOut, "Kubernetes node %s of pod %s does not respond", p.Spec.NodeName, p.Name).Hint("%s", workload.LostNodeAdvice(p))
	}
	if problem, _ := census.PodProblem(p, now); problem == census.ReasonPodOverdue {
		return workload.StuckTerminating(p)
	}
	return nil
}

// RefuseNoReturn refuses to delete a validator's pod if its successor, of a revision, could not start:
// its Kubernetes node is lost, or no node would accept it. The latter needs permission to read Nodes.
func RefuseNoReturn(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, revision string) error {
	unit := u.Each[ordinal]
	if err := Unreachable(unit.Pod, s.Now()); err != nil {
		return fault.New(fault.Refused, "%w", err)
	}
	why, err := Unschedulable(ctx, s, u, ordinal, revision)
	if why == "" {
		return err
	}
	alternative := ""
	if !hasAutoscaler(s) {
		alternative = "; if an autoscaler creates the node, annotate the ValidatorNetwork with " + schedule.AutoscalerAnnotation + "=true"
	}
	return fault.New(fault.Refused, "%s is not restarted, because its pod could not be scheduled again", u.Order.Title(ordinal)).Because("%s", why).
		Hint("make the node schedulable, for example with kubectl uncordon %s, then run the command again%s", unit.Pod.Spec.NodeName, alternative)
}

// Unschedulable returns why no Kubernetes node would accept a validator's next pod, of a revision; empty
// if no obstacle is known.
func Unschedulable(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, revision string) (string, error) {
	unit := u.Each[ordinal]
	if unit.Pod == nil || unit.Pod.Spec.NodeName == "" || control.Disabled("restart-schedulable") {
		return "", nil
	}
	why, err := schedule.Obstacle(ctx, s.ClientsOf(ordinal), unit.Pod.Name, unit.Pod.Spec.NodeName, hasAutoscaler(s), func() (*corev1.PodSpec, error) {
		if revision == unit.Revision {
			return nil, nil
		}
		t, err := workload.RevisionTemplate(ctx, s.ClientsOf(ordinal), revision)
		return &t.Spec, err
	})
	if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsNotFound(err) && !fault.Is(err, fault.Config) {
		return "", fault.New(fault.Transient, "whether pod %s could be scheduled again is unknown: %w", unit.Pod.Name, err)
	}
	if err != nil { // the permission to read Nodes is optional
		s.Log.Debug("whether the pod can be scheduled again is unknown", "pod", unit.Pod.Name, "error", err.Error())
	}
	return why, nil
}

func hasAutoscaler(s *step.Session) bool {
	return s.Network != nil && s.Network.Annotations[schedule.AutoscalerAnnotation] == "true"
}

// errUnscheduled is in the error of a restart whose new pod found no Kubernetes node, for a reason other
// than its template.
var errUnscheduled = errors.New("the new pod could not be scheduled")

// onlyUnscheduled reports whether the last proof failed only for pods that the scheduler would not have
// placed with their previous revision either.
func (g *Gate) onlyUnscheduled(ctx context.Context, failed roster.Ordinals) bool {
	return len(failed) > 0 && !slices.ContainsFunc(failed, func(o int) bool {
		if !g.unscheduled.Has(o) {
			return true
		}
		t := g.Pending(o)
		from, fromErr := workload.RevisionTemplate(ctx, g.s.ClientsOf(o), t.FromRevision)
		to, toErr := workload.RevisionTemplate(ctx, g.s.ClientsOf(o), t.ToRevision)
		return fromErr != nil || toErr != nil || !schedule.Alike(from.Spec, to.Spec)
	})
}
