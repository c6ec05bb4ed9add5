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

// GitOpsManagedNodes returns the first node of each StatefulSet that Flux or Argo CD applies.
func (f *Facts) FromGit() (nodes roster.Ordinals) {
	for _, ordinal := range slices.Sorted(maps.Keys(f.u.Each)) {
		if f.u.Each[ordinal].GitOps.Tool != "" && f.setOf(ordinal).nodes[0] == ordinal {
			nodes = append(nodes, ordinal)
		}
	}
	return nodes
}

// GitOpsAnnotations returns the GitOps annotations that a node's StatefulSet needs.
//
// The Hold annotation keeps the GitOps tool from changing the StatefulSet. It is removed once none of the StatefulSet's
// nodes has a restart or key change in progress. A change that has stalled and waits for a user does not count, because
// its fix may be a Git commit.
func (f *Facts) Marks(node int) workload.Marks {
	state := f.u.Each[node]
	annotations := workload.Marks{Reported: state.GitOps.Reported}
	if slices.ContainsFunc(f.setOf(node).nodes, f.inProgress) {
		annotations.Hold = state.GitOps.Hold
	}
	if f.u.Set != nil && !roster.IsFurther(node) {
		annotations.ScaledBy = f.n.Name
	}
	if onDelete := state.Override == workload.OverridePinned || state.Current == ""; onDelete && len(f.n.Status.Upgrades) > 0 {
		annotations.OutdatedImages = strings.Join(f.n.Status.Upgrades[0].PreviousImages, ",")
	}
	return annotations
}

func (f *Facts) inProgress(node int) bool {
	pending := network.Transition(f.n, node)
	return pending != nil && pending.Stalled == ""
}

// UpdatesToRestoreGitTemplate returns the update that writes the GitOps tool's pod template back after Rollcall has
// rolled it back. It does so only if a partition keeps that template from all pods. Without the update, the network
// would show no drift, and the failed commit would seem deployed until the tool's next apply.
func (f *Facts) Restage(node int) []workload.SetPlan {
	state := f.u.Each[node]
	partitioned := state.Asked && state.Paused &&
		state.Override == "" && state.Current == state.Template
	if revision := state.GitOps.SetAside(); revision != "" && partitioned {
		return []workload.SetPlan{{Node: node, Base: revision}}
	}
	return nil
}
