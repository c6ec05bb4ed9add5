package workload

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// SetRunning implements Workloads.
func (w sets) SetRunning(ctx context.Context, ordinal int, running bool, c Change) error {
	_, err := w.of(ordinal).scale(ctx, c, func(*appsv1.StatefulSet) int {
		if running {
			return 1
		}
		return 0
	})
	return err
}

// TemplateNode returns the container of a StatefulSet's pod template that runs the chain node.
func TemplateNode(s *appsv1.StatefulSet) corev1.Container { return templateNode(s) }
