package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Move returns a copy of a validator's transition (its restart in progress) if that moves it to another member
// cluster; otherwise nil.
func Move(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.Transition {
	if t := Transition(n, ordinal); t != nil && t.ToCluster != "" {
		return t
	}
	return nil
}

// SpecifyCluster makes the spec assign a validator to a member cluster, and reports whether that changed it.
func SpecifyCluster(n *v1alpha1.ValidatorNetwork, name, cluster string) (changed bool) {
	order, w := roster.OrderOf(n), &n.Spec.Workload
	if ordinal, _ := order.Ordinal(name); !slices.Contains(w.Names, name) || order.SpecifiedCluster(ordinal) == cluster {
		return false
	}
	if i := slices.IndexFunc(w.Nodes, func(node v1alpha1.NodeSpec) bool { return node.Name == name }); i >= 0 {
		w.Nodes[i].Cluster = cluster
	} else {
		w.Nodes = append(w.Nodes, v1alpha1.NodeSpec{Name: name, Cluster: cluster})
	}
	return true
}
