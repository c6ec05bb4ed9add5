package watch

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
)

const podStopped = "a pod has just stopped"

// onPodStopped signals blockDrains that a pod is no longer ready, if the pod may belong to a validator.
func (w *watcher) onPodStopped(pod *corev1.Pod) {
	owner := workload.OwnerOf(pod)
	if _, inNetwork := roster.LayoutOf(w.network.Load()).Workloads()[owner]; inNetwork {
		notify(w.closeReasons, podStopped)
	}
}

// onBudgetChanged signals blockDrains that an apply of its manifest has opened a closed budget.
func (w *watcher) onBudgetChanged(object any) {
	if budget, ok := object.(*policyv1.PodDisruptionBudget); ok && pdb.IsReopened(budget) {
		notify(w.closeReasons, "a closed budget has just been applied again")
	}
}

// blockDrains makes the PodDisruptionBudgets allow no eviction as soon as a validator's pod has stopped. A later
// reconciliation allows evictions again.
//
// A reconciliation also blocks evictions, but too late: it first queries the stopped chain node, and waits for that
// query to fail. A drain could evict a second pod in that time. So blockDrains runs in its own goroutine.
func (w *watcher) blockDrains(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case reason := <-w.closeReasons:
			vnet := w.network.Load()
			drainGuard := pdb.Guard{Clients: w.session.Clients, Network: vnet, Clusters: reconciler.GuardedClusters(vnet), Log: w.session.Log, Now: w.session.Now}
			_, _ = drainGuard.Close(ctx, reason) // the reconciliation reports any error
			w.requestReconcile()
		}
	}
}
