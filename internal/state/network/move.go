package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ClusterMoveOf returns the status record of a validator's unfinished move to another Kubernetes cluster of the
// network; nil if the validator is not moving. The record is a Transition, the type that describes any pod restart in
// progress. The result is a copy. ordinal is the validator's index in the network.
func ClusterMoveOf(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.Transition {
	if transition := TransitionOf(n, ordinal); transition != nil && transition.ToCluster != "" {
		return transition
	}
	return nil
}

// SpecifyCluster edits spec.workload.nodes so that it assigns a validator to a Kubernetes cluster. It reports whether
// the spec has changed.
func SpecifyCluster(n *v1alpha1.ValidatorNetwork, name, cluster string) (changed bool) {
	layout, workloadSpec := roster.LayoutOf(n), &n.Spec.Workload
	if ordinal, _ := layout.Ordinal(name); !slices.Contains(workloadSpec.Names, name) || layout.SpecifiedCluster(ordinal) == cluster {
		return false
	}
	if i := slices.IndexFunc(workloadSpec.Nodes, func(node v1alpha1.NodeSpec) bool { return node.Name == name }); i >= 0 {
		workloadSpec.Nodes[i].Cluster = cluster
	} else {
		workloadSpec.Nodes = append(workloadSpec.Nodes, v1alpha1.NodeSpec{Name: name, Cluster: cluster})
	}
	return true
}
