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
func (f *Planner) GitOpsManagedNodes() (nodes roster.Ordinals) {
	for _, ordinal := range slices.Sorted(maps.Keys(f.states.ByOrdinal)) {
		if f.states.ByOrdinal[ordinal].GitOps.Tool != "" && f.decisionFor(ordinal).nodes[0] == ordinal {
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
func (f *Planner) GitOpsAnnotations(node int) workload.GitOpsAnnotations {
	state := f.states.ByOrdinal[node]
	annotations := workload.GitOpsAnnotations{ReportedRevision: state.GitOps.ReportedRevision}
	if slices.ContainsFunc(f.decisionFor(node).nodes, f.hasActiveTransition) {
		annotations.Hold = state.GitOps.Hold
	}
	if f.states.SharedStatefulSet != nil && !roster.IsAuxiliary(node) {
		annotations.ScaledBy = f.vnet.Name
	}
	if onDelete := state.OnDeleteReason == workload.OnDeleteForPin || state.CurrentRevision == ""; onDelete && len(f.vnet.Status.Upgrades) > 0 {
		annotations.OutdatedImages = strings.Join(f.vnet.Status.Upgrades[0].PreviousImages, ",")
	}
	return annotations
}

func (f *Planner) hasActiveTransition(node int) bool {
	pending := network.TransitionOf(f.vnet, node)
	return pending != nil && pending.Stalled == ""
}

// UpdatesToRestoreGitTemplate returns the update that restores the pod template from Git, after Rollcall has replaced
// it in a rollback. It does so only if the StatefulSet's partition ensures that no pod gets the restored template.
// Without the update, the network would show no drift, and the failed commit would seem deployed until the tool's next
// apply.
func (f *Planner) UpdatesToRestoreGitTemplate(node int) []workload.Update {
	state := f.states.ByOrdinal[node]
	partitioned := state.ExpectsPod && state.IsRolloutPaused &&
		state.OnDeleteReason == "" && state.CurrentRevision == state.TemplateRevision
	if revision := state.GitOps.RolledBackRevision(); revision != "" && partitioned {
		return []workload.Update{{Ordinal: node, BaseRevision: revision}}
	}
	return nil
}
