package roster

import (
	"cmp"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// This file determines which Kubernetes cluster runs each chain node, for a network that spans several clusters. A
// Layout lists the network's chain nodes, and identifies each by a number, its ordinal.

// placement assigns the chain nodes of a network to Kubernetes clusters.
type placement struct {
	members     []string          // spec.clusters.names
	fallback    string            // spec.clusters.default
	recorded    map[string]string // by validator name, from status.roster; the key "" is the shared StatefulSet
	engaged     []string          // validators with a stake, voting power or an unfinished restart
	hasTemplate bool              // spec.workload.template is set
}

// placementOf returns the placement of a network; nil if the network runs in a single cluster.
func placementOf(vnet *v1alpha1.ValidatorNetwork) *placement {
	var spec v1alpha1.ClustersSpec
	if vnet.Spec.Clusters != nil {
		spec = *vnet.Spec.Clusters
	}
	var clustersInUse []string
	for i := range vnet.Status.Roster {
		if e := &vnet.Status.Roster[i]; e.Cluster != "" && engaged(e) && !slices.Contains(clustersInUse, e.Cluster) {
			clustersInUse = append(clustersInUse, e.Cluster)
		}
	}
	specAssignsClusters := spec.Default != "" ||
		slices.ContainsFunc(vnet.Spec.Workload.Nodes, func(node v1alpha1.NodeSpec) bool { return node.Cluster != "" }) ||
		slices.ContainsFunc(vnet.Spec.Workload.Followers, func(f v1alpha1.FollowerSpec) bool { return f.Cluster != "" })
	if !specAssignsClusters && len(clustersInUse) <= 1 { // after a migration, a network may return to one cluster
		return nil
	}
	p := &placement{members: spec.Names, fallback: spec.Default, recorded: map[string]string{},
		hasTemplate: vnet.Spec.Workload.Template != ""}
	for _, e := range vnet.Status.Roster {
		if e.Cluster != "" {
			p.recorded[entryName(vnet, e)] = e.Cluster
			if e.Name == "" { // an entry without a name is in the shared StatefulSet, which also runs future validators
				p.recorded[""] = e.Cluster
			}
		}
		if slices.Contains(Retired(vnet), entryName(vnet, e)) {
			e.Transition = nil // an unfinished restart alone does not keep a retired validator in use
		}
		if engaged(&e) {
			p.engaged = append(p.engaged, entryName(vnet, e))
		}
	}
	return p
}

// isInUse reports whether a validator has a stake, voting power or an unfinished restart.
func engaged(entry *v1alpha1.RosterEntry) bool {
	return hasStake(*entry) || entry.Power > 0 || entry.Transition != nil
}

// IsMultiCluster reports whether the network assigns its validators to named clusters. Otherwise they all run in the
// cluster that this process connects to.
func (l Order) Spread() bool { return l.placement != nil }

// Cluster returns the cluster that runs a chain node, from status.roster or else from the spec. It is empty in a
// single-cluster network.
func (l Order) Cluster(ordinal int) string {
	switch {
	case !l.Spread():
		return ""
	case !l.Named() && !IsFurther(ordinal):
		return cmp.Or(l.placement.recorded[""], l.placement.fallback)
	}
	return cmp.Or(l.placement.recorded[l.Name(ordinal)], l.SpecifiedCluster(ordinal))
}

// SpecifiedCluster returns the cluster that the spec assigns to a chain node. It differs from Cluster until a
// requested move has finished.
func (l Order) SpecifiedCluster(ordinal int) string {
	if !l.Spread() {
		return ""
	}
	return cmp.Or(l.Node(ordinal).Cluster, l.placement.fallback)
}

// WithValidatorInCluster returns a copy of the layout in which a validator runs in the given cluster. Both
// HasNamedValidators and IsMultiCluster must be true.
func (l Order) Placing(ordinal int, cluster string) Order {
	p := *l.placement
	p.recorded = maps.Clone(p.recorded)
	p.recorded[l.Name(ordinal)], l.placement = cluster, &p
	return l
}

// GroupByCluster groups nodes by their cluster.
func (l Order) ByCluster(nodes Ordinals) map[string]Ordinals {
	groups := map[string]Ordinals{}
	for _, ordinal := range nodes {
		cluster := l.Cluster(ordinal)
		groups[cluster] = append(groups[cluster], ordinal)
	}
	return groups
}

// Clusters returns the sorted names of the clusters that run chain nodes. In a single-cluster network, it returns one
// empty name.
func (l Order) Clusters() []string {
	if !l.Spread() {
		return []string{""}
	}
	return slices.Sorted(maps.Keys(l.ByCluster(l.workloads())))
}

// workloadRepresentatives returns at least one chain node of each workload, such as a StatefulSet.
func (l Order) workloads() Ordinals { return l.Separate().And(Ordinals{l.first}) }

// ClusterOfStatefulSet returns the cluster that holds one of the network's StatefulSets.
func (l Order) ClusterOfSet(name string) string {
	if node, ok := l.Workloads()[Workload{StatefulSet, name}]; ok {
		return l.Cluster(node)
	}
	return ""
}

// MayBeUnreachable reports whether operations may continue although a chain node's cluster is unreachable. That is
// true for a follower (a non-validator node, such as a sentry). It is also true for a validator that the network no
// longer wants and that has left the chain. A lost cluster therefore stops blocking operations once its validators
// are replaced.
func (l Order) Dispensable(ordinal int) bool {
	if IsFollower(ordinal) {
		return l.Spread()
	}
	ordinal = l.ValidatorOf(ordinal)
	if !l.Spread() || slices.Contains(l.placement.engaged, l.Name(ordinal)) {
		return false
	}
	return l.IsRetired(ordinal) || l.HasMembers() && !l.Members().Has(ordinal)
}

// CheckClusters returns a fault.Config error if the assignment of nodes to clusters is incomplete or
// ambiguous.
func (l Order) CheckClusters() error {
	if !l.Spread() {
		return nil
	}
	if l.placement.hasTemplate {
		return fault.New(fault.Config, "spec.workload.template cannot be combined with spec.clusters.default").
			Hint("remove spec.workload.template, and install each validator's StatefulSet in its cluster")
	}
	nodeByWorkload := map[Workload]int{}
	for _, ordinal := range l.workloads() {
		cluster, workload := l.Cluster(ordinal), l.Workload(ordinal)
		switch other, seenBefore := nodeByWorkload[workload]; {
		case cluster == "":
			return fault.New(fault.Config, "%s has no cluster", l.Title(ordinal)).
				Hint("set spec.clusters.default: %s", edit.Network(l.object))
		case !slices.Contains(l.placement.members, cluster) && !l.Dispensable(ordinal):
			return fault.New(fault.Config, "cluster %s of %s is not in spec.clusters.names", cluster, l.Title(ordinal)).
				Hint("list the cluster until its validators are moved or replaced: %s", edit.Network(l.object))
		case seenBefore && !l.WatchOnly(ordinal) && l.Cluster(other) != cluster:
			return fault.New(fault.Config, "%s and %s run in different clusters, but both in a %s named %s",
				l.Title(other), l.Title(ordinal), workload.Kind, workload.Name).
				Hint("give each %s a name that is unique across the clusters", workload.Kind)
		}
		nodeByWorkload[workload] = ordinal
	}
	return nil
}

// SortLocalFirst returns the nodes in the given cluster, followed by the other nodes. Each group keeps its order.
func (l Order) LocalFirst(cluster string, nodes []int) (ordered []int) {
	var remote []int
	for _, node := range nodes {
		if l.Cluster(node) == cluster {
			ordered = append(ordered, node)
		} else {
			remote = append(remote, node)
		}
	}
	return append(ordered, remote...)
}
