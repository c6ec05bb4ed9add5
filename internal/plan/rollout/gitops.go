package rollout

import (
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides what Flux and Argo CD may change in a StatefulSet.

// FromGit returns the first node of each StatefulSet that one of these tools applies.
func (f *Facts) FromGit() (nodes roster.Ordinals) {
	for _, o := range slices.Sorted(maps.Keys(f.u.Each)) {
		if f.u.Each[o].GitOps.Tool != "" && f.setOf(o).nodes[0] == o {
			nodes = append(nodes, o)
		}
	}
	return nodes
}

// Marks returns the annotations that a node's StatefulSet needs. The Hold, which keeps the GitOps tool from
// changing it, ends once none of its nodes has a restart or key change in progress. A stalled change does not
// count, because its fix may be a Git commit.
func (f *Facts) Marks(node int) workload.Marks {
	unit := f.u.Each[node]
	m := workload.Marks{Reported: unit.GitOps.Reported}
	if slices.ContainsFunc(f.setOf(node).nodes, f.inProgress) {
		m.Hold = unit.GitOps.Hold
	}
	if f.u.Set != nil && !roster.IsFurther(node) {
		m.ScaledBy = f.n.Name
	}
	if onDelete := unit.Override == workload.OverridePinned || unit.Current == ""; onDelete && len(f.n.Status.Upgrades) > 0 {
		m.OutdatedImages = strings.Join(f.n.Status.Upgrades[0].PreviousImages, ",")
	}
	return m
}

func (f *Facts) inProgress(node int) bool {
	t := network.Transition(f.n, node)
	return t != nil && t.Stalled == ""
}

// Restage returns the change that writes the GitOps tool's pod template back after a rollback, if a partition
// keeps it from all pods. Otherwise the network would show no drift, and the failed commit would seem deployed
// until the tool's next apply.
func (f *Facts) Restage(node int) []workload.SetPlan {
	unit := f.u.Each[node]
	partitioned := unit.Asked && unit.Paused &&
		unit.Override == "" && unit.Current == unit.Template
	if revision := unit.GitOps.SetAside(); revision != "" && partitioned {
		return []workload.SetPlan{{Node: node, Base: revision}}
	}
	return nil
}
