package workload

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// SetRunning implements Workloads.
func (w sets) SetRunning(ctx context.Context, ordinal int, running bool, auth Change) error {
	replicas := 0
	if running {
		replicas = 1
	}
	switch owner := w.order.Workload(ordinal); {
	case owner.Kind == roster.Deployment:
		return w.deployment(ordinal).scale(ctx, replicas, auth)
	case w.order.Uneditable(ordinal):
		return w.order.RefuseEdit(ordinal)
	case w.order.SharesSet(ordinal):
		return fault.New(fault.Refused, "%s cannot be started or stopped alone in %s", w.order.Title(ordinal), owner).
			Hint("move it to a StatefulSet of its own")
	}
	auth.holdGitOps = !running
	_, err := w.of(ordinal).scale(ctx, auth, func(*appsv1.StatefulSet) int { return replicas })
	return err
}

// TemplateNodeContainer returns the container of a StatefulSet's pod template that runs the chain node.
func TemplateNode(set *appsv1.StatefulSet) corev1.Container { return templateNode(set) }
