package sim

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

const dnsCache = 30 * time.Second

// resolved reports whether a validator's node has got the address of a peer's current pod.
func (w *world) resolved(v, peer *validator) bool {
	created := peer.container.pod.CreationTimestamp.Time
	original := w.chain.Height() == initialHeight || created.Before(w.chain.Commit(initialHeight+1).Time)
	return original || v.container.node.SyncsAt.Sub(created) >= dnsCache
}

// connect gives the chain the topology of the setup.
func (w *world) connect() {
	if w.Topology != "" {
		w.chain.Linked = w.linked
	} else if w.Followers != "" {
		w.chain.Linked = w.linkedBySentries
	}
}

// linked reports whether two nodes are peers. A node outside the cluster is a peer of every node.
func (w *world) linked(a, b *chainmodel.Node) bool {
	if a.Host == "" || b.Host == "" {
		return true
	}
	if w.Topology == history.PodNames {
		return w.resolved(w.owner(a.Host), w.owner(b.Host)) || w.resolved(w.owner(b.Host), w.owner(a.Host))
	}
	return w.adjacent(w.owner(a.Host).index, w.owner(b.Host).index)
}

func (w *world) adjacent(i, j int) bool {
	switch w.Topology {
	case history.Star:
		return i == 0 || j == 0
	case history.Line:
		return i == j+1 || j == i+1
	}
	return true
}

// configured reports whether the user has made two nodes peers. Peers by pod name are a full mesh, whatever they have resolved.
func (w *world) configured(a, b *validator) bool {
	if w.Topology == "" && w.Followers != "" {
		sentry := func(v *validator) bool { return v.index == history.SentryA || v.index == history.SentryB }
		return sentry(a) || sentry(b) || a.elsewhere != nil && b.elsewhere != nil
	}
	return a.elsewhere != nil || b.elsewhere != nil || w.adjacent(a.index, b.index)
}

// isCutOff reports whether a running node has no path to the strongest group.
func (w *world) isCutOff(v *validator) bool {
	return v.container.running() && v.container.node.Failure == "" && !slices.Contains(w.chain.Core(nil), &v.container.node)
}

// cutOffBy reports whether the stop of one validator's node separates another from the strongest group. The nodes
// in assumedRelays count as running.
func (w *world) cutOffBy(stopped, other *validator, assumedRelays ...*chainmodel.Node) bool {
	return w.chain.Linked != nil && other.elsewhere == nil && other.container.running() && slices.Contains(w.chain.Core(nil), &other.container.node) &&
		!slices.Contains(w.chain.CoreWith(assumedRelays, &stopped.container.node), &other.container.node)
}

// justFailedRelays returns the nodes that have failed between Rollcall's query for the peers and its effect. Unlike a
// missing vote, a missing connection shows in the next query.
func (w *world) justFailedRelays() (nodes []*chainmodel.Node) {
	for _, v := range w.validators {
		hidden := time.Now().Before(v.visibleAt) && time.Since(v.lastFault) < visibleInAPI
		if hidden && v.container != nil && !w.relays(v) {
			nodes = append(nodes, &v.container.node)
		}
	}
	return nodes
}
