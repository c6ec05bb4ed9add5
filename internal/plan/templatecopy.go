package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// If spec.workload.template names a StatefulSet, Rollcall creates the StatefulSet of each new validator as a copy of
// it. This file checks that a validator does not start with an image or a pod template that cannot work.

// CheckStartTemplate returns an error if the StatefulSet of one of the given validators must not be started or created
// now. That is the case if its image is for a future upgrade or from before a past upgrade. It is also the case if a
// validator has failed to sign with the pod template that would be copied.
func RefuseCopy(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, ordinals roster.Ordinals) error {
	if states.CopyImage == "" || control.Disabled("staged-copy") {
		return nil
	}
	sourceNodes := slices.DeleteFunc(states.Asked(),
		func(ordinal int) bool { return states.Order.StatefulSet(ordinal) != vnet.Spec.Workload.Template })
	runningImages := map[string]bool{}
	for _, pod := range states.Pods() {
		runningImages[workload.NodeContainer(pod).Image] = true
	}
	for _, ordinal := range ordinals {
		set, image := states.Order.StatefulSet(ordinal), states.Each[ordinal].Image
		if image == "" {
			set, image = vnet.Spec.Workload.Template, states.CopyImage
			if rollout.Of(vnet, states).FailedBefore(sourceNodes...) {
				return fault.New(fault.Refused, "%s cannot be started: a validator did not sign with the pod template that it would get from StatefulSet %s",
					states.Order.Title(ordinal), set).
					Hint("%s, then %s", remedy.FixTemplate.As("fix or revert that pod template"), remedy.CommandAgain)
			}
			if upgrade := rollout.Predates(vnet, "", image); upgrade != nil && !states.Each[ordinal].Asked {
				return fault.New(fault.Refused, "%s cannot be started: image %s of StatefulSet %s predates upgrade %q",
					states.Order.Title(ordinal), image, set, upgrade.Name).
					Hint("%s of that StatefulSet, apply it, and %s",
						remedy.UseCurrentImage.As("put the upgraded image into the manifest"), remedy.CommandAgain)
			}
		}
		for _, entry := range rollout.FutureUpgrades(vnet) {
			if !states.Each[ordinal].Asked && !runningImages[image] &&
				(entry.Image == "" || entry.Image == image) {
				return fault.New(fault.Refused, "%s cannot be started: image %s of StatefulSet %s belongs to upgrade %q and cannot run before its height",
					states.Order.Title(ordinal), image, set, entry.Name).
					Hint("%s, or %s and name the new image in spec.upgrades",
						remedy.Wait.As("wait for the upgrade"), remedy.UseCurrentImage.As("restore the current image in that StatefulSet"))
			}
		}
	}
	return nil
}

// CheckIncomingTemplateDeployed returns an error if a validator that is handed over from another network would get a pod
// template that is not deployed yet. That validator would be the first to test the template, and a handover cannot
// be rolled back.
func RefuseUntriedArrival(vnet *v1alpha1.ValidatorNetwork, states *workload.Units, ordinal int) error {
	sourceIsOutdated := func(o int) bool {
		return states.Order.StatefulSet(o) == vnet.Spec.Workload.Template && states.Each[o].Old
	}
	if states.Each[ordinal].Image != "" || !slices.ContainsFunc(states.Asked(), sourceIsOutdated) {
		return nil
	}
	return fault.New(fault.Refused, "%s would get the pending pod template of StatefulSet %s, with which no validator has signed",
		states.Order.Title(ordinal), vnet.Spec.Workload.Template).
		Hint("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the pod template"), remedy.Roll())
}
