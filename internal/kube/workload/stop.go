package workload

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// SetRunning implements Workloads.
func (w commonWorkloads) SetRunning(ctx context.Context, ordinal int, running bool, auth WriteAuth) error {
	replicas := 0
	if running {
		replicas = 1
	}
	switch owner := w.layout.Workload(ordinal); {
	case owner.Kind == roster.Deployment:
		return w.deployment(ordinal).scale(ctx, replicas, auth)
	case w.layout.LacksPodTemplate(ordinal):
		return w.layout.RequirePodTemplate(ordinal)
	case w.layout.SharesStatefulSet(ordinal):
		return fault.New(fault.Refused, "%s cannot be started or stopped alone in %s", w.layout.DisplayName(ordinal), owner).
			WithAdvice("move it to a StatefulSet of its own")
	}
	// Keep a GitOps tool from restoring the replicas while the node is stopped.
	auth.holdGitOps = !running
	_, err := w.statefulSetFor(ordinal).scale(ctx, auth, func(*appsv1.StatefulSet) int { return replicas })
	return err
}

// TemplateNodeContainer returns the container of a StatefulSet's pod template that runs the chain node.
func TemplateNodeContainer(set *appsv1.StatefulSet) corev1.Container {
	return templateNodeContainer(set)
}
