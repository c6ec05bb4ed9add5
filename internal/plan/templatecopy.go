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

// RefuseCopy returns an error if a validator's own StatefulSet must not be started, or copied from
// spec.workload.template, now. That is the case if the image is for a future upgrade or from before a past one, or
// if the pod template has failed.
func RefuseCopy(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinals roster.Ordinals) error {
	if u.CopyImage == "" || control.Disabled("staged-copy") {
		return nil
	}
	source := slices.DeleteFunc(u.Asked(), func(o int) bool { return u.Order.StatefulSet(o) != n.Spec.Workload.Template })
	running := map[string]bool{}
	for _, pod := range u.Pods() {
		running[workload.NodeContainer(pod).Image] = true
	}
	for _, o := range ordinals {
		set, image := u.Order.StatefulSet(o), u.Each[o].Image
		if image == "" {
			set, image = n.Spec.Workload.Template, u.CopyImage
			if rollout.Of(n, u).FailedBefore(source...) {
				return fault.New(fault.Refused, "%s cannot be started: a validator did not sign with the pod template that it would get from StatefulSet %s",
					u.Order.Title(o), set).
					Hint("%s, then %s", remedy.FixTemplate.As("fix or revert that pod template"), remedy.CommandAgain)
			}
			if r := rollout.Predates(n, "", image); r != nil && !u.Each[o].Asked {
				return fault.New(fault.Refused, "%s cannot be started: image %s of StatefulSet %s predates upgrade %q",
					u.Order.Title(o), image, set, r.Name).
					Hint("%s of that StatefulSet, apply it, and %s",
						remedy.UseCurrentImage.As("put the upgraded image into the manifest"), remedy.CommandAgain)
			}
		}
		for _, entry := range rollout.FutureUpgrades(n) {
			if !u.Each[o].Asked && !running[image] &&
				(entry.Image == "" || entry.Image == image) {
				return fault.New(fault.Refused, "%s cannot be started: image %s of StatefulSet %s belongs to upgrade %q and cannot run before its height",
					u.Order.Title(o), image, set, entry.Name).
					Hint("%s, or %s and name the new image in spec.upgrades",
						remedy.Wait.As("wait for the upgrade"), remedy.UseCurrentImage.As("restore the current image in that StatefulSet"))
			}
		}
	}
	return nil
}

// RefuseUntriedArrival returns an error if a validator that is handed over from another network would get a pod
// template that is not deployed yet. That validator would be the first to test the template, and a handover cannot
// be rolled back.
func RefuseUntriedArrival(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int) error {
	pending := func(o int) bool { return u.Order.StatefulSet(o) == n.Spec.Workload.Template && u.Each[o].Old }
	if u.Each[ordinal].Image != "" || !slices.ContainsFunc(u.Asked(), pending) {
		return nil
	}
	return fault.New(fault.Refused, "%s would get the pending pod template of StatefulSet %s, with which no validator has signed",
		u.Order.Title(ordinal), n.Spec.Workload.Template).
		Hint("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the pod template"), remedy.Roll())
}
