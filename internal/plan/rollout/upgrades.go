package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file relates revisions and images to the upgrades of the chain.

// FutureUpgrades returns the entries of spec.upgrades that have not started. An upgrade has started if
// status.upgrades has a record of it.
func FutureUpgrades(vnet *v1alpha1.ValidatorNetwork) (future []v1alpha1.UpgradeSpec) {
	for _, entry := range vnet.Spec.Upgrades {
		if network.UpgradeRecord(vnet, entry.Name) == nil {
			future = append(future, entry)
		}
	}
	return future
}

// UpgradeThatOutdates returns the started upgrade that has made a revision or an image outdated, or nil. The revision
// or image is from before that upgrade, and cannot run above its height. Either argument may be empty.
func UpgradeThatOutdates(vnet *v1alpha1.ValidatorNetwork, revision, image string) *v1alpha1.UpgradeStatus {
	for i, upgrade := range vnet.Status.Upgrades {
		if revision != "" && slices.Contains(upgrade.PreviousRevisions, revision) ||
			image != "" && slices.Contains(upgrade.PreviousImages, image) {
			return &vnet.Status.Upgrades[i]
		}
	}
	return nil
}

// UpgradeThatOutdatesPod calls UpgradeThatOutdates for a node's current pod.
func UpgradeThatOutdatesPod(vnet *v1alpha1.ValidatorNetwork, state workload.NodeState) *v1alpha1.UpgradeStatus {
	return UpgradeThatOutdates(vnet, state.PodRevision, workload.NodeContainer(state.Pod).Image)
}

// UpgradeThatOutdatesNextPod calls UpgradeThatOutdates for the pod that would replace a node's pod if it were lost now.
func UpgradeThatOutdatesNextPod(vnet *v1alpha1.ValidatorNetwork, state workload.NodeState) *v1alpha1.UpgradeStatus {
	if state.NextPodRevision == state.TemplateRevision {
		return UpgradeThatOutdates(vnet, state.TemplateRevision, state.TemplateImage)
	}
	return UpgradeThatOutdates(vnet, state.NextPodRevision, "")
}

// UpdatesToKeepRevision returns the update that is needed before a resync starts a node's next pod.
//
// Suppose that a resync has scaled the node's StatefulSet to zero, and a user meanwhile edits the pod template. A partition normally
// holds such an edit back. But a StatefulSet with no replicas makes every new template its current revision, as OnDelete does. The update
// therefore writes the revision that the resync intended back into the template, unless an upgrade has made that revision outdated.
func (f *Planner) UpdatesToKeepRevision(node int) []workload.Update {
	pending, state := network.TransitionOf(f.vnet, node), f.states.ByOrdinal[node]
	if pending == nil || pending.ToRevision == "" || state.TemplateRevision == pending.ToRevision || state.ExpectsPod && state.CanCreateRevision(pending.ToRevision) ||
		UpgradeThatOutdates(f.vnet, pending.ToRevision, "") != nil {
		return nil
	}
	return []workload.Update{{Ordinal: node, BaseRevision: pending.ToRevision}}
}

// MissedUpgradeAndTemplateIsStaged reports whether a node has missed an upgrade, and its pod template was edited after the other nodes of its
// StatefulSet were upgraded.
func (f *Planner) MissedUpgradeAndTemplateIsStaged(node int) bool {
	var upgraded, current bool
	for ordinal, other := range f.states.ByOrdinal {
		if ordinal != node && other.Pod != nil && f.states.InSameStatefulSet(ordinal, node) && UpgradeThatOutdatesPod(f.vnet, other) == nil {
			upgraded, current = true, current || !other.IsOutdated
		}
	}
	return upgraded && !current && UpgradeThatOutdatesPod(f.vnet, f.states.ByOrdinal[node]) != nil
}
