package watch

import (
	"context"
	"maps"
	"reflect"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/delay"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A network can span several Kubernetes clusters, its member clusters. The watcher polls the other clusters, because an
// informer would hide that a cluster has stopped responding.

// clusterPollInterval is the time between two polls of the other clusters. It is short, because the drain guard must not
// miss an evicted pod that is replaced and ready again between two polls.
const clusterPollInterval = 2 * time.Second

// readInitialNetwork reads the ValidatorNetwork. In a multi-cluster network it waits until a majority of the clusters
// responds.
func (w *watcher) readInitialNetwork(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	for {
		n, err := w.session.Store.Get(ctx)
		if w.session.Common.Cluster == "" || !fault.HasCode(err, fault.Transient) {
			return n, err
		}
		w.session.Log.Warn("waiting: for the member clusters", "for", "a majority", "error", err)
		if !delay.Sleep(ctx, maxErrorBackoff) {
			return nil, err
		}
	}
}

// clusterPollResult is the result of one poll of the member clusters.
type clusterPollResult struct {
	networkFields   []any                      // the fields whose change triggers a reconciliation; nil if no majority of the clusters responded
	remoteWorkloads map[int]workload.NodeState // by ordinal: the nodes in the other clusters
}

// pollClustersOnce replicates edits of the spec to a majority of the clusters, even while a run holds the lock. It also
// lists the validators' workloads in the other clusters. It ignores errors, because the reconciliation reports them.
func pollClustersOnce(ctx context.Context, store *network.Store, clients *kube.Clients) (polled clusterPollResult) {
	n, err := store.Sync(ctx)
	if err != nil {
		return polled
	}
	polled.networkFields = []any{n.Spec, n.Status.LockHolder, len(n.Status.Roster)}
	if !roster.LayoutOf(n).IsMultiCluster() {
		return polled
	}
	if nodeStates, err := workload.NewAllowingUnreadable(clients, n).List(ctx); err == nil {
		polled.remoteWorkloads = nodeStates.ByOrdinal
		maps.DeleteFunc(polled.remoteWorkloads, func(_ int, nodeState workload.NodeState) bool { return nodeState.Cluster == clients.Cluster })
	}
	return polled
}

func (p clusterPollResult) relevantFields() any {
	nodeFields := map[int]any{}
	for ordinal, nodeState := range p.remoteWorkloads {
		var pod any
		if nodeState.Pod != nil {
			pod = relevantFields(nodeState.Pod)
		}
		nodeFields[ordinal] = []any{nodeState.ExpectsPod, nodeState.NextPodRevision, nodeState.ClusterErr != nil, pod}
	}
	return []any{p.networkFields, nodeFields}
}

// pollMemberClusters polls the other member clusters until ctx ends, and triggers a reconciliation after each change.
// It makes no request for a network in one cluster.
func (w *watcher) pollMemberClusters(ctx context.Context, poll func(context.Context) clusterPollResult) {
	var previous clusterPollResult
	for running := true; running; running = delay.Sleep(ctx, clusterPollInterval) {
		if n := w.network.Load(); n == nil || n.Spec.Clusters == nil {
			continue
		}
		latest := poll(ctx)
		for ordinal, previousState := range previous.remoteWorkloads {
			if pod := latest.remoteWorkloads[ordinal].Pod; workload.IsReady(previousState.Pod) && (!workload.IsReady(pod) || pod.UID != previousState.Pod.UID) {
				notify(w.closeReasons, podStopped)
			}
		}
		if !reflect.DeepEqual(previous.relevantFields(), latest.relevantFields()) {
			w.onChange()
		}
		previous = latest
	}
}
