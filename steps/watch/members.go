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

// The other Kubernetes clusters of a multi-cluster network (its members) are polled, because an informer would hide
// that a cluster has stopped responding.
const (
	pollEvery = 5 * time.Second
	// guardedPollEvery applies with the drain guard, which must notice an eviction before the next pod is ready.
	guardedPollEvery = 2 * time.Second
)

// firstRead reads the ValidatorNetwork. In a multi-cluster network it waits until a majority of the clusters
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

// memberState is the result of one poll of the member clusters.
type memberState struct {
	network []any // the fields whose change triggers a reconciliation; nil without a majority
	units   map[int]workload.Unit
}

// pollOnce replicates edits of the spec to a majority of the clusters, even while a run holds the lock. It also
// lists the validators in the other clusters. It ignores errors, which reconciliation reports.
func pollOnce(ctx context.Context, store *network.Store, clients *kube.Clients) (p memberState) {
	n, err := store.Sync(ctx)
	if err != nil {
		return p
	}
	p.network = []any{n.Spec, n.Status.LockHolder, len(n.Status.Roster)}
	if !roster.OrderOf(n).Spread() {
		return p
	}
	if units, err := workload.NewPartial(clients, n).List(ctx); err == nil {
		p.units = units.Each
		maps.DeleteFunc(p.units, func(_ int, u workload.Unit) bool { return u.Cluster == clients.Cluster })
	}
	return p
}

func (p memberState) relevantFields() any {
	units := map[int]any{}
	for o, u := range p.units {
		var pod any
		if u.Pod != nil {
			pod = relevantFields(u.Pod)
		}
		units[o] = []any{u.Asked, u.Next, u.Unknown != nil, pod}
	}
	return []any{p.network, units}
}

// pollMembers turns changes in other member clusters into events. It makes no request for a network in one cluster.
func (w *watcher) pollMembers(ctx context.Context, poll func(context.Context) memberState) {
	every := pollEvery
	if len(w.c.Guard) > 0 {
		every = guardedPollEvery
	}
	var before memberState
	for ok := true; ok; ok = pause(ctx, every) {
		if n := w.network.Load(); n == nil || n.Spec.Clusters == nil {
			continue
		}
		now := poll(ctx)
		for o, was := range before.units {
			if pod := now.units[o].Pod; workload.Ready(was.Pod) && (!workload.Ready(pod) || pod.UID != was.Pod.UID) {
				signal(w.stopped)
			}
		}
		if !reflect.DeepEqual(before.relevantFields(), now.relevantFields()) {
			w.event()
		}
		before = now
	}
}
