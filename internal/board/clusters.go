package board

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// clusterOf returns a node's member cluster; empty unless the network assigns clusters.
func (f *Facts) clusterOf(ordinal int) string { return roster.OrderOf(f.Network).Cluster(ordinal) }

// unknownClusters returns the member clusters that could not be read.
func (f *Facts) unknownClusters() (names []string) {
	for _, o := range f.Unknown {
		if name := sanitize(f.clusterOf(o)); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (f *Facts) unknownPods() string {
	return "The pods in cluster " + joinNames(f.unknownClusters(), "and") + " are unknown."
}

// adviseUnknownClusters returns the advice for each member cluster that could not be read.
func (f *Facts) adviseUnknownClusters() (all []Advice) {
	for _, name := range f.unknownClusters() {
		all = append(all, Advice{"Cluster " + name + " cannot be read",
			"Its validators may still be signing. Do not start their keys elsewhere.", f.Caller.Line(remedy.Doctor())})
	}
	return all
}

// clustersOf returns the cluster of each node. The route to a node changes when it moves.
func clustersOf(n *v1alpha1.ValidatorNetwork, ordinals []int) (names []string) {
	order := roster.OrderOf(n)
	for _, o := range ordinals {
		names = append(names, order.Cluster(o))
	}
	return names
}
