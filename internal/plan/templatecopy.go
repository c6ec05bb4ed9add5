package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// If spec.workload.template names a StatefulSet, Rollcall creates the StatefulSet of each new validator as a copy of
// it. That StatefulSet is called the copy source below, and "template" always means a pod template. This file checks
// that a validator does not start with an image or a pod template that cannot work.

// CheckStatefulSetsMayStart returns an error if the StatefulSet of one of the given validators must not be started or created
// now. That is the case if its image is for a future upgrade or from before a past upgrade. It is also the case if a
// validator has failed to sign with the pod template that would be copied.
func CheckStatefulSetsMayStart(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinals roster.Ordinals) error {
	if states.CopySourceImage == "" || guardswitch.DisabledByTest("staged-copy") {
		return nil
	}
	runningImages := map[string]bool{}
	for _, pod := range states.Pods() {
		runningImages[workload.NodeContainer(pod).Image] = true
	}
	for _, ordinal := range ordinals {
		set, image := states.Layout.StatefulSetName(ordinal), states.ByOrdinal[ordinal].TemplateImage
		// Without an image, the validator has no StatefulSet yet, and would get a copy.
		if image == "" {
			set, image = vnet.Spec.Workload.Template, states.CopySourceImage
			if err := checkCopySourceNotFailed(vnet, states, ordinal); err != nil {
				return err
			}
		}
		if states.ByOrdinal[ordinal].ExpectsPod {
			continue
		}
		if upgrade := rollout.UpgradeThatOutdates(vnet, "", image); upgrade != nil && !mightNeedPreviousBinary(vnet, states, ordinal) {
			return fault.New(fault.Refused, "%s cannot be started: image %s of StatefulSet %s predates upgrade %q",
				states.Layout.DisplayName(ordinal), image, set, upgrade.Name).
				WithAdvice("%s of that StatefulSet, apply it, and %s",
					remedy.UseCurrentImage.WithText("put the upgraded image into the manifest"), remedy.RunCommandAgain)
		}
		for _, entry := range rollout.FutureUpgrades(vnet) {
			if !runningImages[image] && (entry.Image == "" || entry.Image == image) {
				return fault.New(fault.Refused, "%s cannot be started: image %s of StatefulSet %s belongs to upgrade %q and cannot run before its height",
					states.Layout.DisplayName(ordinal), image, set, entry.Name).
					WithAdvice("%s, or %s and name the new image in spec.upgrades",
						remedy.Wait.WithText("wait for the upgrade"), remedy.UseCurrentImage.WithText("restore the current image in that StatefulSet"))
			}
		}
	}
	return nil
}

// checkCopySourceNotFailed returns an error if the pod template that a validator would get from the copy source belongs
// to a failed change.
func checkCopySourceNotFailed(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int) error {
	planner, source := rollout.NewPlanner(vnet, states), vnet.Spec.Workload.Template
	sourceNodes := slices.DeleteFunc(states.ExpectedValidators(), func(o int) bool { return states.Layout.StatefulSetName(o) != source })
	if planner.HasFailedTemplate(sourceNodes...) {
		return fault.New(fault.Refused, "%s cannot be started: a validator did not sign with the pod template that it would get from StatefulSet %s",
			states.Layout.DisplayName(ordinal), source).
			WithAdvice("%s, then %s", remedy.FixTemplate.WithText("fix or revert that pod template"), remedy.RunCommandAgain)
	}
	if len(sourceNodes) > 0 {
		return nil
	}
	// A copy source without a validator takes part in no roll, so its revision is never recorded as failed. It usually
	// has the same edit as the other StatefulSets, so their record applies to it.
	for _, other := range states.ExpectedValidators() {
		if planner.HasFailedTemplate(other) {
			return fault.New(fault.Refused, "%s cannot be started: a validator did not sign with the pod template of %s, "+
				"and StatefulSet %s, which would be copied, may have the same change", states.Layout.DisplayName(ordinal), states.Layout.Workload(other), source).
				WithAdvice("%s, then %s", remedy.FixTemplate.WithText("fix or revert that change in every StatefulSet"), remedy.RunCommandAgain)
		}
	}
	return nil
}

// mightNeedPreviousBinary reports whether a stopped validator may start with the binary from before an upgrade. Its data
// might be below the upgrade's height, and only that binary can reach the height. A validator without a stake misses no
// blocks, so it always returns with the new binary.
func mightNeedPreviousBinary(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int) bool {
	entry := network.RosterEntryOf(vnet, ordinal)
	if entry == nil || states.ByOrdinal[ordinal].TemplateImage == "" {
		return false
	}
	status := chain.Status(entry.State)
	return status.IsEligible() || status == chain.Moved || WasInConsensusSet(*entry)
}

// CheckCopySourceDeployed is the check for a validator whose consensus key moves here from another
// ValidatorNetwork. It returns an error if that validator has no StatefulSet yet, and the copy source has a change of
// its pod template that is not deployed to its own pods.
//
// The validator's new StatefulSet would include that change, so the validator would be the first to test it. If the
// test failed, the move of the key could not be rolled back.
func CheckCopySourceDeployed(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int) error {
	isOutdatedInCopySource := func(o int) bool {
		return states.Layout.StatefulSetName(o) == vnet.Spec.Workload.Template && states.ByOrdinal[o].IsOutdated
	}
	if states.ByOrdinal[ordinal].TemplateImage != "" || !slices.ContainsFunc(states.ExpectedValidators(), isOutdatedInCopySource) {
		return nil
	}
	return fault.New(fault.Refused, "%s would get the pending pod template of StatefulSet %s, with which no validator has signed",
		states.Layout.DisplayName(ordinal), vnet.Spec.Workload.Template).
		WithAdvice("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the pod template"), remedy.RollOutdated())
}
