package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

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

// FailedBefore reports whether a validator lacks a template that has failed before.
func FailedBefore(n *v1alpha1.ValidatorNetwork, units *workload.Units, ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(ordinals, func(o int) bool {
		return units.Each[o].Old && slices.Contains(n.Status.FailedRevisions, units.Each[o].Template)
	})
}

// RefuseRevision returns why a validator must not be restarted with a revision outside of an
// upgrade. planned is the chain's next upgrade; zero if there is none.
func RefuseRevision(n *v1alpha1.ValidatorNetwork, units *workload.Units, ordinal int, revision string, planned chain.Upgrade) error {
	u, title := units.Each[ordinal], units.Order.Title(ordinal)
	if err := units.Order.RefuseRestart(ordinal); err != nil {
		return err
	}
	if !u.CanCreate(revision) {
		return fault.New(fault.Refused, "%s cannot be restarted with its revision %s: StatefulSet %s would create the pod from another pod template", title, revision, units.Order.StatefulSet(ordinal)).
			Hint("revert the pod template, or deploy it first: %s", remedy.Roll(units.Order.Name(ordinal)))
	}
	if control.Disabled("upgrade-revisions") {
		return nil
	}
	if r := PodPredates(n, u); r != nil {
		return fault.New(fault.Refused, "%s still runs the binary from before upgrade %q, and gets the new one when its node halts at height %d", title, r.Name, r.Height).
			Hint("%s", UpgradeRemedy(n, units.Order, ordinal))
	}
	if units.Unpins(ordinal, revision) {
		return fault.New(fault.Refused, "%s cannot be restarted with its revision %s", title, revision).
			Because("StatefulSet %s would meanwhile give that revision to every lost pod, including pods whose data a later binary may have migrated", units.Order.StatefulSet(ordinal)).
			Hint("deploy the pod template first: %s", remedy.Roll(units.Order.Name(ordinal)))
	}
	if revision == u.Revision {
		return nil
	}
	if r := Predates(n, revision, u.Image); r != nil {
		return fault.New(fault.Refused, "the pod template of %s, with image %s, predates upgrade %q and cannot run above height %d", title, u.Image, r.Name, r.Height).
			Hint("put the upgraded image into the manifest of StatefulSet %s, apply it, and %s", units.Order.StatefulSet(ordinal), remedy.CommandAgain)
	}
	for _, entry := range FutureUpgrades(n) {
		staged := entry.Image == "" && entry.Name == planned.Name && !u.MaySwitch()
		if staged || entry.Image == u.Image && entry.Image != workload.NodeContainer(u.Pod).Image {
			return fault.New(fault.Refused, "the pod template of %s, with image %s, belongs to upgrade %q and cannot run before its height", title, u.Image, entry.Name).
				Hint("to restart before that height, restore the running image in the pod template; if the upgrade was cancelled, then also remove its entry from spec.upgrades: %s",
					edit.Network(n))
		}
	}
	return nil
}

// UpgradeRemedy is the hint for a validator that an upgrade has left behind.
func UpgradeRemedy(n *v1alpha1.ValidatorNetwork, order roster.Order, ordinal int) remedy.Advice {
	switch e := network.Entry(n, ordinal); {
	case e == nil || chain.Status(e.State) != chain.Moved:
		return remedy.New("check its node's log; if the node cannot reach that height, run %s, and otherwise: %s", remedy.Resync(order.Name(ordinal)), remedy.Upgrade())
	case e.RemoteSigner:
		return remedy.New("its key has moved, so its node may never reach that height; run: %s", remedy.Remove(order.Name(ordinal)))
	}
	return remedy.New("its handover can continue only after the upgrade, so restore the temporary key in its Secret, and run: %s", remedy.Upgrade())
}

// RefuseFailedPod refuses to stake a validator whose pod has a template that has failed, unless a member signs with it.
func RefuseFailedPod(n *v1alpha1.ValidatorNetwork, c *census.Census, v census.Validator) error {
	revision := c.Units.Each[v.Ordinal].Revision
	signsWithIt := func(other census.Validator) bool {
		return other.Member != nil && c.Units.Each[other.Ordinal].Revision == revision && c.Alive(other.Identity.Address)
	}
	// Separate StatefulSets share no revision. The change counts as failed while a member's template still does.
	stillFailed := func(other census.Validator) bool {
		return other.Member != nil && FailedBefore(n, c.Units, roster.Ordinals{other.Ordinal}) && !control.Disabled("failed-template-of-a-spare")
	}
	proven := slices.ContainsFunc(c.Validators, signsWithIt) || c.Units.Set == nil && !slices.ContainsFunc(c.Validators, stillFailed)
	if v.Staked() || proven || !slices.Contains(n.Status.FailedRevisions, revision) {
		return nil
	}
	return fault.New(fault.Refused, "%s is not staked, because another validator did not sign with its pod template", c.Title(v.Ordinal)).
		Hint("fix or revert the pod template, and deploy it before you repeat this command: %s", remedy.Roll())
}

// RollbackRevision returns the revision to which a validator returns if its next template fails. That is
// its own, unless the pod crashes with a revision that no ready pod of its StatefulSet has: restoring that
// template would replace the user's fix, and reach every lost pod.
func RollbackRevision(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int) string {
	unit := u.Each[ordinal]
	if t := network.Transition(n, ordinal); !unit.Old || !workload.CrashLooping(unit.Pod) || t != nil && t.NoRollback {
		return unit.Revision
	}
	var working []string
	for o, other := range u.Each {
		if u.SameSet(o, ordinal) && workload.Ready(other.Pod) {
			working = append(working, other.Revision)
		}
	}
	working = slices.Compact(slices.Sorted(slices.Values(working)))
	if len(working) != 1 || slices.Contains(slices.Concat(n.Status.SupersededRevisions, n.Status.FailedRevisions), working[0]) {
		return unit.Revision
	}
	return working[0]
}
