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
	clusters         []string          // spec.clusters.names
	defaultCluster   string            // spec.clusters.default
	recordedClusters map[string]string // each validator's cluster in status.roster, by name; "" is the key of the StatefulSet that all validators share
	validatorsInUse  []string          // validators with a stake, voting power or an unfinished restart
	hasTemplate      bool              // spec.workload.template is set
}

// placementOf returns the placement of a network; nil if the network runs in a single cluster.
func placementOf(vnet *v1alpha1.ValidatorNetwork) *placement {
	var spec v1alpha1.ClustersSpec
	if vnet.Spec.Clusters != nil {
		spec = *vnet.Spec.Clusters
	}
	var clustersInUse []string
	for i := range vnet.Status.Roster {
		if e := &vnet.Status.Roster[i]; e.Cluster != "" && isInUse(e) && !slices.Contains(clustersInUse, e.Cluster) {
			clustersInUse = append(clustersInUse, e.Cluster)
		}
	}
	specAssignsClusters := spec.Default != "" ||
		slices.ContainsFunc(vnet.Spec.Workload.Nodes, func(node v1alpha1.NodeSpec) bool { return node.Cluster != "" }) ||
		slices.ContainsFunc(vnet.Spec.Workload.Followers, func(f v1alpha1.FollowerSpec) bool { return f.Cluster != "" })
	// Suppose that a user has moved all validators to one cluster, and has then removed the assignments from the spec.
	// status.roster still names that cluster, but the network counts as a single-cluster network again.
	if !specAssignsClusters && len(clustersInUse) <= 1 {
		return nil
	}
	p := &placement{clusters: spec.Names, defaultCluster: spec.Default, recordedClusters: map[string]string{},
		hasTemplate: vnet.Spec.Workload.Template != ""}
	for _, e := range vnet.Status.Roster {
		if e.Cluster != "" {
			p.recordedClusters[rosterEntryName(vnet, e)] = e.Cluster
			if e.Name == "" { // an entry without a name is in the shared StatefulSet, which also runs future validators
				p.recordedClusters[""] = e.Cluster
			}
		}
		if slices.Contains(RetiredNames(vnet), rosterEntryName(vnet, e)) {
			// A user has removed this validator by name (retired it). Its Transition, the record of an unfinished restart,
			// must not make it count as in use. e is a copy, so the status does not change.
			e.Transition = nil
		}
		if isInUse(&e) {
			p.validatorsInUse = append(p.validatorsInUse, rosterEntryName(vnet, e))
		}
	}
	return p
}

// isInUse reports whether a validator has a stake, voting power or an unfinished restart.
func isInUse(entry *v1alpha1.RosterEntry) bool {
	return hasStake(*entry) || entry.Power > 0 || entry.Transition != nil
}

// IsMultiCluster reports whether the network assigns its validators to named clusters. Otherwise they all run in the
// cluster that this process connects to.
func (l Layout) IsMultiCluster() bool { return l.placement != nil }

// Cluster returns the cluster that runs a chain node, from status.roster or else from the spec. It is empty in a
// single-cluster network.
func (l Layout) Cluster(ordinal int) string {
	switch {
	case !l.IsMultiCluster():
		return ""
	case !l.HasNamedValidators() && !IsAuxiliary(ordinal):
		return cmp.Or(l.placement.recordedClusters[""], l.placement.defaultCluster)
	}
	return cmp.Or(l.placement.recordedClusters[l.Name(ordinal)], l.SpecifiedCluster(ordinal))
}

// SpecifiedCluster returns the cluster that the spec assigns to a chain node. After a user has assigned the node to
// another cluster, the result differs from that of Cluster until the node has moved.
func (l Layout) SpecifiedCluster(ordinal int) string {
	if !l.IsMultiCluster() {
		return ""
	}
	return cmp.Or(l.NodeSpec(ordinal).Cluster, l.placement.defaultCluster)
}

// WithValidatorInCluster returns a copy of the layout in which a validator runs in the given cluster. Both
// HasNamedValidators and IsMultiCluster must be true.
func (l Layout) WithValidatorInCluster(ordinal int, cluster string) Layout {
	p := *l.placement
	p.recordedClusters = maps.Clone(p.recordedClusters)
	p.recordedClusters[l.Name(ordinal)], l.placement = cluster, &p
	return l
}

// GroupByCluster groups nodes by their cluster.
func (l Layout) GroupByCluster(nodes Ordinals) map[string]Ordinals {
	groups := map[string]Ordinals{}
	for _, ordinal := range nodes {
		cluster := l.Cluster(ordinal)
		groups[cluster] = append(groups[cluster], ordinal)
	}
	return groups
}

// Clusters returns the sorted names of the clusters that run chain nodes. In a single-cluster network, it returns one
// empty name.
func (l Layout) Clusters() []string {
	if !l.IsMultiCluster() {
		return []string{""}
	}
	return slices.Sorted(maps.Keys(l.GroupByCluster(l.workloadRepresentatives())))
}

// workloadRepresentatives returns at least one chain node of each workload, such as a StatefulSet.
func (l Layout) workloadRepresentatives() Ordinals {
	return l.NamedNodes().Union(Ordinals{l.firstOrdinal})
}

// ClusterOfStatefulSet returns the cluster that holds one of the network's StatefulSets.
func (l Layout) ClusterOfStatefulSet(name string) string {
	if node, ok := l.Workloads()[Workload{StatefulSet, name}]; ok {
		return l.Cluster(node)
	}
	return ""
}

// ToleratesUnreachableCluster reports whether operations may continue although a chain node's cluster is unreachable.
// That is true for a follower (a non-validator node, such as a sentry). For a validator, both of these must be true:
//   - It has left the chain: it has no stake, no voting power and no unfinished restart.
//   - It is not meant to return: a user has removed it by name, or it is not among the validators that should be
//     staked.
//
// A lost cluster therefore stops blocking operations once its validators are replaced.
func (l Layout) ToleratesUnreachableCluster(ordinal int) bool {
	if IsFollower(ordinal) {
		return l.IsMultiCluster()
	}
	ordinal = l.ValidatorOf(ordinal)
	if !l.IsMultiCluster() || slices.Contains(l.placement.validatorsInUse, l.Name(ordinal)) {
		return false
	}
	return l.IsRetired(ordinal) || l.HasMembers() && !l.Members().Has(ordinal)
}

// CheckClusters returns a fault.Config error if the assignment of nodes to clusters is incomplete or
// ambiguous.
func (l Layout) CheckClusters() error {
	if !l.IsMultiCluster() {
		return nil
	}
	if l.placement.hasTemplate {
		return fault.New(fault.Config, "spec.workload.template cannot be combined with spec.clusters.default").
			WithAdvice("remove spec.workload.template, and install each validator's StatefulSet in its cluster")
	}
	nodeByWorkload := map[Workload]int{}
	for _, ordinal := range l.workloadRepresentatives() {
		cluster, workload := l.Cluster(ordinal), l.Workload(ordinal)
		switch other, seenBefore := nodeByWorkload[workload]; {
		case cluster == "":
			return fault.New(fault.Config, "%s has no cluster", l.DisplayName(ordinal)).
				WithAdvice("set spec.clusters.default: %s", edit.Network(l.networkMeta))
		case !slices.Contains(l.placement.clusters, cluster) && !l.ToleratesUnreachableCluster(ordinal):
			return fault.New(fault.Config, "cluster %s of %s is not in spec.clusters.names", cluster, l.DisplayName(ordinal)).
				WithAdvice("list the cluster until its validators are moved or replaced: %s", edit.Network(l.networkMeta))
		case seenBefore && !l.IsWatchOnly(ordinal) && l.Cluster(other) != cluster:
			return fault.New(fault.Config, "%s and %s run in different clusters, but both in a %s named %s",
				l.DisplayName(other), l.DisplayName(ordinal), workload.Kind, workload.Name).
				WithAdvice("give each %s a name that is unique across the clusters", workload.Kind)
		}
		nodeByWorkload[workload] = ordinal
	}
	return nil
}

// SortLocalFirst returns the nodes in the given cluster, followed by the other nodes. Each group keeps its order.
func (l Layout) SortLocalFirst(cluster string, nodes []int) (ordered []int) {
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
