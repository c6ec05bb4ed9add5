package watch

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

// podStopped notes a pod that isn't ready any more, if it may be a validator's.
func (w *watcher) podStopped(p *corev1.Pod) {
	owner := workload.OwnerOf(p)
	if _, described := roster.OrderOf(w.network.Load()).Workloads()[owner]; described || owner.Kind == roster.StatefulSet {
		signal(w.stopped)
	}
}

// holdDrains closes the budgets as soon as a pod has stopped; a look opens them again. It can't
// wait for one: a look waits for that pod's node, which may take longer than its restart.
func (w *watcher) holdDrains(ctx context.Context, g pdb.Guard) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.stopped:
			g.Clusters = reconciler.GuardedClusters(w.network.Load())
			_, _ = g.Close(ctx, "a pod has just stopped") // the look tells what fails
			w.touch()
		}
	}
}
