package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// A network can span several Kubernetes clusters. This file reports the clusters that the board cannot read.

// clusterOf returns the name of the cluster that a node runs in. It is empty for a network in a single cluster.
func (f *Facts) clusterOf(ordinal int) string { return roster.LayoutOf(f.Network).Cluster(ordinal) }

// unreadableClusters returns the clusters that could not be read.
func (f *Facts) unreadableClusters() (names []string) {
	for _, ordinal := range f.NodesInUnreadableClusters {
		if name := textfile.Line(f.clusterOf(ordinal)); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (f *Facts) describeUnknownPods() string {
	return "The pods in cluster " + joinNames(f.unreadableClusters(), "and") + " are unknown."
}

// adviseUnreadableClusters returns the advice for each cluster that could not be read.
func (f *Facts) adviseUnreadableClusters() (advice []Advice) {
	for _, name := range f.unreadableClusters() {
		advice = append(advice, Advice{"Cluster " + name + " cannot be read",
			"Its validators may still be signing. Do not start their keys elsewhere.", f.CommandContext.Line(remedy.Doctor())})
	}
	return advice
}

// clustersOf returns the cluster of each node. The board compares the result between polls, because it must connect
// again to a node that has moved to another cluster.
func clustersOf(vnet *v1alpha1.ValidatorNetwork, ordinals []int) (names []string) {
	layout := roster.LayoutOf(vnet)
	for _, ordinal := range ordinals {
		names = append(names, layout.Cluster(ordinal))
	}
	return names
}
