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
// The Hold annotation keeps the GitOps tool from changing the StatefulSet. It is removed once none of the
// StatefulSet's nodes has a transition (a restart or key change) in progress. A transition that has stalled and waits
// for a user does not keep the annotation: the user's fix may be a Git commit, which the tool must be able to apply.
func (f *Planner) GitOpsAnnotations(node int) workload.GitOpsAnnotations {
	state := f.states.ByOrdinal[node]
	annotations := workload.GitOpsAnnotations{ReportedRevision: state.GitOps.ReportedRevision}
	if slices.ContainsFunc(f.decisionFor(node).nodes, f.hasActiveTransition) {
		annotations.Hold = state.GitOps.Hold
	}
	if f.states.SharedStatefulSet != nil && !roster.IsAuxiliary(node) {
		annotations.ScaledBy = f.vnet.Name
	}
	// If a lost pod is recreated from the pod template, the tool must not put an image from before the last upgrade there.
	lostPodGetsTemplate := state.OnDeleteReason == workload.OnDeleteForPin || state.CurrentRevision == ""
	if lostPodGetsTemplate && len(f.vnet.Status.Upgrades) > 0 {
		annotations.OutdatedImages = strings.Join(f.vnet.Status.Upgrades[0].PreviousImages, ",")
	}
	return annotations
}

func (f *Planner) hasActiveTransition(node int) bool {
	pending := network.TransitionOf(f.vnet, node)
	return pending != nil && pending.Stalled == ""
}

// UpdatesToRestoreGitTemplate returns the update that puts the pod template from Git back after a rollback.
//
// Suppose that a commit changes the template from revision A to B. A node fails with B, so Rollcall writes A back.
// Pods and template now agree, so the network reports no drift. Until the GitOps tool applies B again, the failed
// commit would seem to be deployed. Writing B back makes the drift visible at once. That is safe only if the
// StatefulSet's partition keeps every pod at A, so the result is nil without such a partition.
func (f *Planner) UpdatesToRestoreGitTemplate(node int) []workload.Update {
	state := f.states.ByOrdinal[node]
	partitioned := state.ExpectsPod && state.IsRolloutPaused &&
		state.OnDeleteReason == "" && state.CurrentRevision == state.TemplateRevision
	if revision := state.GitOps.RolledBackRevision(); revision != "" && partitioned {
		return []workload.Update{{Ordinal: node, BaseRevision: revision}}
	}
	return nil
}
