package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file relates revisions and images to the upgrades of the chain.

// FutureUpgrades returns the entries of spec.upgrades that have not started. If status.upgrades is full, an entry
// before a started one counts as past, because its record may have been dropped.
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
		if revision != "" && slices.Contains(u.PreviousRevisions, revision) ||
			image != "" && slices.Contains(u.PreviousImages, image) {
			return &n.Status.Upgrades[i]
		}
	}
	return nil
}

// PodPredates calls Predates for a node's current pod.
func PodPredates(n *v1alpha1.ValidatorNetwork, u workload.Unit) *v1alpha1.UpgradeStatus {
	return Predates(n, u.Revision, workload.NodeContainer(u.Pod).Image)
}

// NextPredates calls Predates for the pod that would replace a node's pod if it were lost now.
func NextPredates(n *v1alpha1.ValidatorNetwork, u workload.Unit) *v1alpha1.UpgradeStatus {
	if u.Next == u.Template {
		return Predates(n, u.Template, u.Image)
	}
	return Predates(n, u.Next, "")
}

// BeforeStart returns the change that restores a stopped node's revision, if its pod template got the image of a
// future upgrade during an unfinished change of the node. A StatefulSet with no replicas makes every new template
// its current revision, so a partition would not hold that image back.
func (f *Facts) BeforeStart(node int) []workload.SetPlan {
	t, unit := network.Transition(f.n, node), f.u.Each[node]
	staged := slices.ContainsFunc(FutureUpgrades(f.n), func(e v1alpha1.UpgradeSpec) bool { return e.Image == unit.Image })
	if t == nil || !staged || unit.Asked ||
		unit.Template == t.ToRevision || Predates(f.n, t.ToRevision, "") != nil {
		return nil
	}
	return []workload.SetPlan{{Node: node, Base: t.ToRevision}}
}
