package watch

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// podStopped signals blockDrains that a pod is no longer ready, if the pod may belong to a validator.
func (w *watcher) podStopped(p *corev1.Pod) {
	owner := workload.OwnerOf(p)
	if _, described := roster.OrderOf(w.network.Load()).Workloads()[owner]; described || owner.Kind == roster.StatefulSet {
		signal(w.stopped)
	}
}

// blockDrains closes the PodDisruptionBudgets as soon as a pod has stopped, and a later reconciliation opens them
// again. It runs separately, because a reconciliation waits for that pod's node to respond, which may take longer
// than its restart.
func (w *watcher) blockDrains(ctx context.Context, g pdb.Guard) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.stopped:
			g.Clusters = reconciler.GuardedClusters(w.network.Load())
			_, _ = g.Close(ctx, "a pod has just stopped") // the reconciliation reports any error
			w.requestReconcile()
		}
	}
}
