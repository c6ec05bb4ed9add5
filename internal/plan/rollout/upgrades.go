package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file relates revisions and images to the upgrades of the chain.

// FutureUpgrades returns the entries of spec.upgrades that have not started. An entry that
// precedes a started one is past, although its record may have been dropped.
func FutureUpgrades(n *v1alpha1.ValidatorNetwork) (future []v1alpha1.UpgradeSpec) {
	for _, entry := range n.Spec.Upgrades {
		if network.UpgradeRecord(n, entry.Name) == nil {
			future = append(future, entry)
		} else if len(n.Status.Upgrades) >= maxRecords {
			future = nil
		}
	}
	return future
}

// maxRecords is how many upgrades the status keeps.
const maxRecords = 8

// Predates returns the upgrade above whose height a revision or an image cannot run, or nil.
func Predates(n *v1alpha1.ValidatorNetwork, revision, image string) *v1alpha1.UpgradeStatus {
	for i, u := range n.Status.Upgrades {
		if revision != "" && slices.Contains(u.PreviousRevisions, revision) || image != "" && slices.Contains(u.PreviousImages, image) {
			return &n.Status.Upgrades[i]
		}
	}
	return nil
}

// PodPredates is Predates for a unit's pod.
func PodPredates(n *v1alpha1.ValidatorNetwork, u workload.Unit) *v1alpha1.UpgradeStatus {
	return Predates(n, u.Revision, workload.NodeContainer(u.Pod).Image)
}

// NextPredates is Predates for the pod that replaces a unit's pod if it is lost now.
func NextPredates(n *v1alpha1.ValidatorNetwork, u workload.Unit) *v1alpha1.UpgradeStatus {
	if u.Next == u.Template {
		return Predates(n, u.Template, u.Image)
	}
	return Predates(n, u.Next, "")
}

// BeforeStart restores the revision of a stopped node in transition, if its pod template has got the image of a future upgrade.
// Without a replica, a StatefulSet takes every template for its current revision, so no partition holds that image back.
func (f *Facts) BeforeStart(node int) []workload.SetPlan {
	t, unit := network.Transition(f.n, node), f.u.Each[node]
	staged := slices.ContainsFunc(FutureUpgrades(f.n), func(e v1alpha1.UpgradeSpec) bool { return e.Image == unit.Image })
	if t == nil || !staged || unit.Asked || unit.Template == t.ToRevision || Predates(f.n, t.ToRevision, "") != nil {
		return nil
	}
	return []workload.SetPlan{{Node: node, Base: t.ToRevision}}
}
