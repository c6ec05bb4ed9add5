package roster

import (
	"cmp"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// placement assigns the nodes of a network to its member clusters.
type placement struct {
	members     []string          // spec.clusters.names
	fallback    string            // spec.clusters.default
	recorded    map[string]string // the cluster of each validator according to status.roster, by name
	engaged     []string          // validators with a stake, voting power or an unfinished restart
	hasTemplate bool
}

// placementOf returns nil for a network that assigns no clusters.
func placementOf(n *v1alpha1.ValidatorNetwork) *placement {
	var spec v1alpha1.ClustersSpec
	if n.Spec.Clusters != nil {
		spec = *n.Spec.Clusters
	}
	var used []string
	for i := range n.Status.Roster {
		if e := &n.Status.Roster[i]; e.Cluster != "" && engaged(e) && !slices.Contains(used, e.Cluster) {
			used = append(used, e.Cluster)
		}
	}
	assigned := spec.Default != "" ||
		slices.ContainsFunc(n.Spec.Workload.Nodes, func(node v1alpha1.NodeSpec) bool { return node.Cluster != "" }) ||
		slices.ContainsFunc(n.Spec.Workload.Followers, func(f v1alpha1.FollowerSpec) bool { return f.Cluster != "" })
	if !assigned && len(used) <= 1 { // after a migration, a network may return to one cluster
		return nil
	}
	p := &placement{members: spec.Names, fallback: spec.Default, recorded: map[string]string{}, hasTemplate: n.Spec.Workload.Template != ""}
	for _, e := range n.Status.Roster {
		if e.Cluster != "" {
			p.recorded[entryName(n, e)] = e.Cluster
			if e.Name == "" { // the shared StatefulSet also runs the future validators
				p.recorded[""] = e.Cluster
			}
		}
		if slices.Contains(Retired(n), entryName(n, e)) {
			e.Transition = nil // a retired validator's restart is irrelevant once it is unstaked
		}
		if engaged(&e) {
			p.engaged = append(p.engaged, entryName(n, e))
		}
	}
	return p
}

func engaged(e *v1alpha1.RosterEntry) bool { return hasStake(*e) || e.Power > 0 || e.Transition != nil }

// Spread reports whether the network assigns its validators to member clusters. Otherwise they run in the
// cluster that this process connects to.
func (o Order) Spread() bool { return o.placement != nil }

// Cluster returns the member cluster that runs a node, from status.roster or else from the spec. It is empty
// unless the network is Spread.
func (o Order) Cluster(ordinal int) string {
	switch {
	case !o.Spread():
		return ""
	case !o.Named() && !IsFurther(ordinal):
		return cmp.Or(o.placement.recorded[""], o.placement.fallback)
	}
	return cmp.Or(o.placement.recorded[o.Name(ordinal)], o.SpecifiedCluster(ordinal))
}

// SpecifiedCluster returns the member cluster that the spec gives a node.
func (o Order) SpecifiedCluster(ordinal int) string {
	if !o.Spread() {
		return ""
	}
	return cmp.Or(o.Node(ordinal).Cluster, o.placement.fallback)
}

// Placing returns a copy of the order in which a validator runs in the given cluster. The order must be Named
// and Spread.
func (o Order) Placing(ordinal int, cluster string) Order {
	p := *o.placement
	p.recorded = maps.Clone(p.recorded)
	p.recorded[o.Name(ordinal)], o.placement = cluster, &p
	return o
}

// ByCluster groups nodes by their cluster.
func (o Order) ByCluster(nodes Ordinals) map[string]Ordinals {
	groups := map[string]Ordinals{}
	for _, ordinal := range nodes {
		cluster := o.Cluster(ordinal)
		groups[cluster] = append(groups[cluster], ordinal)
	}
	return groups
}

// Clusters returns the sorted member clusters that have nodes; one empty name unless the network is Spread.
func (o Order) Clusters() []string {
	if !o.Spread() {
		return []string{""}
	}
	return slices.Sorted(maps.Keys(o.ByCluster(o.workloads())))
}

// workloads returns at least one node of each workload.
func (o Order) workloads() Ordinals { return o.Separate().And(Ordinals{o.first}) }

// ClusterOfSet returns the member cluster of one of the network's StatefulSets.
func (o Order) ClusterOfSet(name string) string {
	if node, ok := o.Workloads()[Workload{StatefulSet, name}]; ok {
		return o.Cluster(node)
	}
	return ""
}

// Dispensable reports whether operations may continue if a node's cluster is unreachable. That applies to a
// follower (a non-validator node), and to a validator that has left both the network and the chain. A lost
// cluster therefore blocks nothing once its validators are replaced.
func (o Order) Dispensable(ordinal int) bool {
	if IsFollower(ordinal) {
		return o.Spread()
	}
	ordinal = o.ValidatorOf(ordinal)
	if !o.Spread() || slices.Contains(o.placement.engaged, o.Name(ordinal)) {
		return false
	}
	return o.IsRetired(ordinal) || o.HasMembers() && !o.Members().Has(ordinal)
}

// CheckClusters returns a fault.Config error if the assignment of nodes to clusters is incomplete or
// ambiguous.
func (o Order) CheckClusters() error {
	if !o.Spread() {
		return nil
	}
	if o.placement.hasTemplate {
		return fault.New(fault.Config, "spec.workload.template cannot be combined with spec.clusters.default").
			Hint("remove spec.workload.template, and install each validator's StatefulSet in its cluster")
	}
	owners := map[Workload]int{}
	for _, ordinal := range o.workloads() {
		cluster, set := o.Cluster(ordinal), o.Workload(ordinal)
		switch other, taken := owners[set]; {
		case cluster == "":
			return fault.New(fault.Config, "%s has no cluster", o.Title(ordinal)).Hint("set spec.clusters.default: %s", edit.Network(o.object))
		case !slices.Contains(o.placement.members, cluster) && !o.Dispensable(ordinal):
			return fault.New(fault.Config, "cluster %s of %s is not in spec.clusters.names", cluster, o.Title(ordinal)).
				Hint("list the cluster until its validators are moved or replaced: %s", edit.Network(o.object))
		case taken && !o.WatchOnly(ordinal) && o.Cluster(other) != cluster:
			return fault.New(fault.Config, "%s and %s run in different clusters, but both in a %s named %s", o.Title(other), o.Title(ordinal), set.Kind, set.Name).
				Hint("give each %s a name that is unique across the clusters", set.Kind)
		}
		owners[set] = ordinal
	}
	return nil
}

// LocalFirst returns the nodes of a cluster, and then the others, each in the given order.
func (o Order) LocalFirst(cluster string, nodes []int) (ordered []int) {
	var remote []int
	for _, node := range nodes {
		if o.Cluster(node) == cluster {
			ordered = append(ordered, node)
		} else {
			remote = append(remote, node)
		}
	}
	return append(ordered, remote...)
}
