package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A network can span several Kubernetes clusters. This file reports the clusters that the board cannot read. An ordinal
// is the index of a chain node in the network.

// clusterOf returns the name of the cluster that a node runs in. It is empty for a network in a single cluster.
func (f *Facts) clusterOf(ordinal int) string { return roster.OrderOf(f.Network).Cluster(ordinal) }

// unreadableClusters returns the clusters that could not be read.
func (f *Facts) unknownClusters() (names []string) {
	for _, ordinal := range f.Unknown {
		if name := sanitize(f.clusterOf(ordinal)); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (f *Facts) unknownPods() string {
	return "The pods in cluster " + joinNames(f.unknownClusters(), "and") + " are unknown."
}

// adviseUnreadableClusters returns the advice for each cluster that could not be read.
func (f *Facts) adviseUnknownClusters() (advice []Advice) {
	for _, name := range f.unknownClusters() {
		advice = append(advice, Advice{"Cluster " + name + " cannot be read",
			"Its validators may still be signing. Do not start their keys elsewhere.", f.Caller.Line(remedy.Doctor())})
	}
	return advice
}

// clustersOf returns the cluster of each node. The board compares the result between polls, because it must connect
// again to a node that has moved to another cluster.
func clustersOf(vnet *v1alpha1.ValidatorNetwork, ordinals []int) (names []string) {
	order := roster.OrderOf(vnet)
	for _, ordinal := range ordinals {
		names = append(names, order.Cluster(ordinal))
	}
	return names
}
