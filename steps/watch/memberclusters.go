package watch

import (
	"context"
	"maps"
	"reflect"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// A network can span several Kubernetes clusters, its member clusters. The watcher polls the other clusters, because an
// informer would hide that a cluster has stopped responding.
const (
	pollEvery = 5 * time.Second
	// clusterPollIntervalWithGuard applies if the drain guard is enabled, which blocks further evictions while a
	// validator is down. The guard must notice an eviction before the replacement pod is ready.
	guardedPollEvery = 2 * time.Second
)

// readInitialNetwork reads the ValidatorNetwork. In a multi-cluster network it waits until a majority of the clusters
// responds.
func (w *watcher) firstRead(ctx context.Context) (*v1alpha1.ValidatorNetwork, error) {
	for {
		n, err := w.s.Store.Get(ctx)
		if w.s.Common.Cluster == "" || !fault.Is(err, fault.Transient) {
			return n, err
		}
		w.s.Log.Warn("waiting: for the member clusters", "for", "a majority", "error", err)
		if !pause(ctx, maxPause) {
			return nil, err
		}
	}
}

// clusterPollResult is the result of one poll of the member clusters.
type memberState struct {
	network []any // the fields whose change triggers a reconciliation; nil if no majority of the clusters responded
	units   map[int]workload.Unit
}

// pollClustersOnce replicates edits of the spec to a majority of the clusters, even while a run holds the lock. It also
// lists the validators' workloads in the other clusters. It ignores errors, because the reconciliation reports them.
func pollOnce(ctx context.Context, store *network.Store, clients *kube.Clients) (polled memberState) {
	n, err := store.Sync(ctx)
	if err != nil {
		return polled
	}
	polled.network = []any{n.Spec, n.Status.LockHolder, len(n.Status.Roster)}
	if !roster.OrderOf(n).Spread() {
		return polled
	}
	if units, err := workload.NewPartial(clients, n).List(ctx); err == nil {
		polled.units = units.Each
		maps.DeleteFunc(polled.units, func(_ int, unit workload.Unit) bool { return unit.Cluster == clients.Cluster })
	}
	return polled
}

func (p memberState) relevantFields() any {
	units := map[int]any{}
	for ordinal, unit := range p.units {
		var pod any
		if unit.Pod != nil {
			pod = relevantFields(unit.Pod)
		}
		units[ordinal] = []any{unit.Asked, unit.Next, unit.Unknown != nil, pod}
	}
	return []any{p.network, units}
}

// pollMemberClusters turns changes in other member clusters into events. It makes no request for a network in one cluster.
func (w *watcher) pollMembers(ctx context.Context, poll func(context.Context) memberState) {
	interval := pollEvery
	if len(w.c.Guard) > 0 {
		interval = guardedPollEvery
	}
	var previous memberState
	for running := true; running; running = pause(ctx, interval) {
		if n := w.network.Load(); n == nil || n.Spec.Clusters == nil {
			continue
		}
		latest := poll(ctx)
		for ordinal, previousUnit := range previous.units {
			if pod := latest.units[ordinal].Pod; workload.Ready(previousUnit.Pod) && (!workload.Ready(pod) || pod.UID != previousUnit.Pod.UID) {
				signal(w.stopped)
			}
		}
		if !reflect.DeepEqual(previous.relevantFields(), latest.relevantFields()) {
			w.event()
		}
		previous = latest
	}
}
