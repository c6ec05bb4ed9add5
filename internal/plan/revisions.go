package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file checks that a node gets only a revision of its pod template that can run at the chain's height. The binary
// from before an upgrade cannot run above the upgrade's height, and the new binary cannot run below it.

// CheckRevision returns an error if an operation other than an upgrade must not restart a node with the given revision
// of its pod template. planned is the chain's next upgrade; zero if there is none.
func CheckRevision(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int, revision string, planned chain.Upgrade) error {
	state, displayName := states.ByOrdinal[ordinal], states.Layout.DisplayName(ordinal)
	if err := states.Layout.RequireRestartable(ordinal); err != nil {
		return err
	}
	if !state.CanCreateRevision(revision) {
		// A node that crashes on its data would fail with the template too, and a rollback would take the template away again.
		deploy := remedy.RollOutdated(states.Layout.Name(ordinal)).WithParameter(operation.ParamNoRollback, state.Pod != nil && workload.IsCrashLooping(state.Pod))
		return fault.New(fault.Refused, "%s cannot be restarted with its revision %s: %s would create the pod from another pod template",
			displayName, revision, states.Layout.Workload(ordinal)).
			WithAdvice("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the pod template"), deploy)
	}
	if guardswitch.DisabledByTest("upgrade-revisions") {
		return nil
	}
	if upgrade := rollout.UpgradeThatOutdatesPod(vnet, state); upgrade != nil {
		return fault.New(fault.Refused, "%s still runs the binary from before upgrade %q, and gets the new one when its node halts at height %d",
			displayName, upgrade.Name, upgrade.Height).
			WithAdvice("%s", PendingUpgradeAdvice(vnet, states.Layout, ordinal))
	}
	// A pin is the OnDelete strategy with which Rollcall keeps a StatefulSet from recreating pods from an older
	// revision.
	if states.WouldSuspendPin(ordinal, revision) {
		return fault.New(fault.Refused, "%s cannot be restarted with its revision %s", displayName, revision).
			Because("%s would meanwhile give that revision to every lost pod, including pods whose data a later binary may have migrated",
				states.Layout.Workload(ordinal)).
			WithAdvice("deploy the pod template first: %s", remedy.RollOutdated(states.Layout.Name(ordinal)))
	}
	if revision == state.PodRevision {
		return nil
	}
	return CheckTemplateAtHeight(vnet, states, ordinal, planned)
}

// CheckTemplateAtHeight returns an error if a node's pod template cannot run at the chain's height, because it is from
// before a past upgrade or belongs to a future upgrade.
func CheckTemplateAtHeight(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int, planned chain.Upgrade) error {
	state, displayName := states.ByOrdinal[ordinal], states.Layout.DisplayName(ordinal)
	if upgrade := rollout.UpgradeThatOutdates(vnet, state.TemplateRevision, state.TemplateImage); upgrade != nil {
		return fault.New(fault.Refused, "the pod template of %s, with image %s, predates upgrade %q and cannot run above height %d",
			displayName, state.TemplateImage, upgrade.Name, upgrade.Height).
			WithAdvice("%s of %s, apply it, and %s",
				remedy.UseCurrentImage.WithText("put the upgraded image into the manifest"), states.Layout.Workload(ordinal), remedy.RunCommandAgain)
	}
	for _, entry := range rollout.FutureUpgrades(vnet) {
		templateIsForUpgrade := entry.Image == "" && entry.Name == planned.Name && !state.MightRunCosmovisor()
		if templateIsForUpgrade || entry.Image == state.TemplateImage && entry.Image != workload.NodeContainer(state.Pod).Image {
			return fault.New(fault.Refused, "the pod template of %s, with image %s, belongs to upgrade %q and cannot run before its height",
				displayName, state.TemplateImage, entry.Name).
				WithAdvice("to restart before that height, %s; if the upgrade was cancelled, then also %s: %s",
					remedy.UseCurrentImage.WithText("restore the running image in the pod template"),
					remedy.RemoveUpgrade.WithText("remove its entry from spec.upgrades"), edit.Network(vnet))
		}
	}
	return nil
}

// CheckTemplateNotFailed returns an error if a validator has already failed to sign with the pod template that the
// given nodes would get next. It is for operations that could not roll the template back. consequence completes the
// error message.
func CheckTemplateNotFailed(planner *rollout.Planner, nodes roster.Ordinals, consequence string) error {
	if !planner.HasFailedTemplate(nodes...) || guardswitch.DisabledByTest("recover-failed-template") {
		return nil
	}
	return fault.New(fault.Refused, "a validator did not sign with the current pod template, and %s", consequence).
		WithAdvice("%s, then %s", remedy.FixTemplate.WithText("fix or revert the pod template"), remedy.RunCommandAgain)
}

// PendingUpgradeAdvice returns the advice for a validator that still runs the binary from before an upgrade.
func PendingUpgradeAdvice(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, ordinal int) remedy.Advice {
	switch entry := network.RosterEntryOf(vnet, ordinal); {
	case entry == nil || chain.Status(entry.State) != chain.Moved:
		return remedy.New("%s; if the node cannot reach that height, run %s, and otherwise: %s",
			remedy.FixNode.WithText("check its node's log"), remedy.Resync(layout.Name(ordinal)), remedy.Upgrade())
	case entry.RemoteSigner:
		return remedy.New("its key has moved, so its node may never reach that height; run: %s", remedy.Remove(layout.Name(ordinal)))
	}
	return remedy.New("its handover can continue only after the upgrade, so %s, and run: %s",
		remedy.UseTemporaryKey.WithText("restore the temporary key in its Secret"), remedy.Upgrade())
}

// CheckPodTemplateBeforeStake returns an error for staking or unjailing a validator whose pod has a failed revision, or the
// image of a future upgrade.
func CheckPodTemplateBeforeStake(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator census.Validator) error {
	if err := checkImageBeforeStake(vnet, observed, validator); err != nil {
		return err
	}
	return checkRevisionBeforeJoin(vnet, observed, validator)
}

// checkRevisionBeforeJoin refuses a revision with which a validator has failed to sign, unless a member of the consensus set signs with it now.
// A jailed validator that can get a newer template has no such exception.
func checkRevisionBeforeJoin(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator census.Validator) error {
	revision, isJailed := observed.NodeStates.ByOrdinal[validator.Ordinal].PodRevision, validator.StakingRecord.Status == chain.Jailed
	if isJailed && observed.NodeStates.ByOrdinal[validator.Ordinal].IsOutdated && network.IsRevisionFailed(vnet, revision) {
		return fault.New(fault.Refused, "the pod of %s has a pod template with which a validator did not sign", observed.DisplayName(validator.Ordinal)).
			WithAdvice("deploy the current template first: %s", remedy.RollOutdated(observed.NodeStates.Layout.Name(validator.Ordinal)))
	}
	// anyMemberSignsWith works only in a shared StatefulSet. With a StatefulSet for each validator, the same edit of the pod
	// templates gives every validator a different revision, so no other validator ever has this revision. In that
	// layout, the edit counts as failed while any member of the consensus set still has an undeployed template that is
	// recorded as failed.
	hasFailedTemplate := func(other census.Validator) bool {
		return other.SetEntry != nil && rollout.NewPlanner(vnet, observed.NodeStates).HasFailedTemplate(other.Ordinal) &&
			!guardswitch.DisabledByTest("failed-template-of-a-spare")
	}
	knownToWork := anyMemberSignsWith(observed, revision) ||
		observed.NodeStates.SharedStatefulSet == nil && !slices.ContainsFunc(observed.Validators, hasFailedTemplate)
	if validator.IsStaked() && !isJailed || knownToWork || !network.IsRevisionFailed(vnet, revision) {
		return nil
	}
	refusal, deploy := "is not staked, because another validator", remedy.RollOutdated()
	if isJailed { // without it, the others may have no margin for their restarts
		refusal, deploy = "is not unjailed, because a validator", remedy.RollOutdated(observed.NodeStates.Layout.Name(validator.Ordinal))
	}
	return fault.New(fault.Refused, "%s %s did not sign with its pod template", observed.DisplayName(validator.Ordinal), refusal).
		WithAdvice("%s, and deploy it before you repeat this command: %s", remedy.FixTemplate.WithText("fix or revert the pod template"), deploy)
}

// checkImageBeforeStake returns an error if a joining validator's pod has the image of a future upgrade, and the members
// of the consensus set run other images. CheckStatefulSetsMayStart cannot prevent that, because a user can edit the pod
// template between that check and the creation of the pod.
func checkImageBeforeStake(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator census.Validator) error {
	var memberImages []string
	for _, other := range observed.Validators {
		if other.SetEntry != nil && other.Pod != nil {
			memberImages = append(memberImages, workload.NodeContainer(other.Pod).Image)
		}
	}
	image := workload.NodeContainer(validator.Pod).Image
	if image == "" || len(memberImages) == 0 || slices.Contains(memberImages, image) {
		return nil
	}
	for _, entry := range rollout.FutureUpgrades(vnet) {
		if entry.Image == image || entry.Image == "" && !observed.NodeStates.ByOrdinal[validator.Ordinal].MightRunCosmovisor() {
			return fault.New(fault.Refused, "%s cannot join: image %s of its pod belongs to upgrade %q and cannot run before its height",
				observed.DisplayName(validator.Ordinal), image, entry.Name).
				WithAdvice("%s, name the new image in spec.upgrades, and restart the node before you repeat this command: %s",
					remedy.UseCurrentImage.WithText("restore the current image in the pod template"),
					remedy.RollOutdated(observed.NodeStates.Layout.Name(validator.Ordinal)))
		}
	}
	return nil
}

// anyMemberSignsWith reports whether a member of the consensus set signs from a pod of the given revision.
func anyMemberSignsWith(observed *census.Census, revision string) bool {
	return slices.ContainsFunc(observed.Validators, func(member census.Validator) bool {
		return member.SetEntry != nil && observed.NodeStates.ByOrdinal[member.Ordinal].PodRevision == revision && observed.CountsAsLive(member.Identity.Address)
	})
}
