package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// RefuseRevision returns an error if a node must not be restarted with a revision of its pod template outside of
// an upgrade. planned is the chain's next upgrade; zero if there is none.
func RefuseRevision(n *v1alpha1.ValidatorNetwork, units *workload.Units, ordinal int, revision string, planned chain.Upgrade) error {
	u, title := units.Each[ordinal], units.Order.Title(ordinal)
	if err := units.Order.RefuseRestart(ordinal); err != nil {
		return err
	}
	if !u.CanCreate(revision) {
		return fault.New(fault.Refused, "%s cannot be restarted with its revision %s: %s would create the pod from another pod template",
			title, revision, units.Order.Workload(ordinal)).
			Hint("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the pod template"), remedy.Roll(units.Order.Name(ordinal)))
	}
	if control.Disabled("upgrade-revisions") {
		return nil
	}
	if r := rollout.PodPredates(n, u); r != nil {
		return fault.New(fault.Refused, "%s still runs the binary from before upgrade %q, and gets the new one when its node halts at height %d",
			title, r.Name, r.Height).
			Hint("%s", UpgradeRemedy(n, units.Order, ordinal))
	}
	if units.Unpins(ordinal, revision) {
		return fault.New(fault.Refused, "%s cannot be restarted with its revision %s", title, revision).
			Because("%s would meanwhile give that revision to every lost pod, including pods whose data a later binary may have migrated",
				units.Order.Workload(ordinal)).
			Hint("deploy the pod template first: %s", remedy.Roll(units.Order.Name(ordinal)))
	}
	if revision == u.Revision {
		return nil
	}
	return RefuseTemplate(n, units, ordinal, planned)
}

// RefuseTemplate returns why a node's pod template cannot run at the chain's height.
func RefuseTemplate(n *v1alpha1.ValidatorNetwork, units *workload.Units, ordinal int, planned chain.Upgrade) error {
	u, title := units.Each[ordinal], units.Order.Title(ordinal)
	if r := rollout.Predates(n, u.Template, u.Image); r != nil {
		return fault.New(fault.Refused, "the pod template of %s, with image %s, predates upgrade %q and cannot run above height %d",
			title, u.Image, r.Name, r.Height).
			Hint("%s of %s, apply it, and %s",
				remedy.UseCurrentImage.As("put the upgraded image into the manifest"), units.Order.Workload(ordinal), remedy.CommandAgain)
	}
	for _, entry := range rollout.FutureUpgrades(n) {
		staged := entry.Image == "" && entry.Name == planned.Name && !u.MaySwitch()
		if staged || entry.Image == u.Image && entry.Image != workload.NodeContainer(u.Pod).Image {
			return fault.New(fault.Refused, "the pod template of %s, with image %s, belongs to upgrade %q and cannot run before its height",
				title, u.Image, entry.Name).
				Hint("to restart before that height, %s; if the upgrade was cancelled, then also %s: %s",
					remedy.UseCurrentImage.As("restore the running image in the pod template"), remedy.RemoveUpgrade.As("remove its entry from spec.upgrades"), edit.Network(n))
		}
	}
	return nil
}

// RefuseWithoutTrial refuses a pod template that has failed, for an operation that could not roll it back.
func RefuseWithoutTrial(f *rollout.Facts, nodes roster.Ordinals, consequence string) error {
	if !f.FailedBefore(nodes...) || control.Disabled("recover-failed-template") {
		return nil
	}
	return fault.New(fault.Refused, "a validator did not sign with the current pod template, and %s", consequence).
		Hint("%s, then %s", remedy.FixTemplate.As("fix or revert the pod template"), remedy.CommandAgain)
}

// UpgradeRemedy returns the advice for a validator that still runs the binary from before an upgrade.
func UpgradeRemedy(n *v1alpha1.ValidatorNetwork, order roster.Order, ordinal int) remedy.Advice {
	switch e := network.Entry(n, ordinal); {
	case e == nil || chain.Status(e.State) != chain.Moved:
		return remedy.New("%s; if the node cannot reach that height, run %s, and otherwise: %s",
			remedy.FixNode.As("check its node's log"), remedy.Resync(order.Name(ordinal)), remedy.Upgrade())
	case e.RemoteSigner:
		return remedy.New("its key has moved, so its node may never reach that height; run: %s", remedy.Remove(order.Name(ordinal)))
	}
	return remedy.New("its handover can continue only after the upgrade, so %s, and run: %s",
		remedy.UseTemporaryKey.As("restore the temporary key in its Secret"), remedy.Upgrade())
}

// RefuseFailedPod refuses to stake a validator whose pod has a template that has failed, unless a member signs with it.
func RefuseFailedPod(n *v1alpha1.ValidatorNetwork, c *census.Census, v census.Validator) error {
	revision := c.Units.Each[v.Ordinal].Revision
	signsWithIt := func(other census.Validator) bool {
		return other.Member != nil && c.Units.Each[other.Ordinal].Revision == revision && c.Alive(other.Identity.Address)
	}
	// Separate StatefulSets share no revision. There, the change counts as failed while any member's pending
	// template is recorded as failed.
	stillFailed := func(other census.Validator) bool {
		return other.Member != nil && rollout.Of(n, c.Units).FailedBefore(other.Ordinal) && !control.Disabled("failed-template-of-a-spare")
	}
	proven := slices.ContainsFunc(c.Validators, signsWithIt) || c.Units.Set == nil && !slices.ContainsFunc(c.Validators, stillFailed)
	if v.Staked() || proven || !network.Failed(n, revision) {
		return nil
	}
	return fault.New(fault.Refused, "%s is not staked, because another validator did not sign with its pod template", c.Title(v.Ordinal)).
		Hint("%s, and deploy it before you repeat this command: %s", remedy.FixTemplate.As("fix or revert the pod template"), remedy.Roll())
}
