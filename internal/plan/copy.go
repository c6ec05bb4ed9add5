package plan

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// RefuseCopy returns why the missing StatefulSets of validators must not be copied from
// spec.workload.template now: its image is staged for an upgrade, so a new node could not start.
func RefuseCopy(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinals workload.Wanted) error {
	missing := slices.ContainsFunc(ordinals, func(o int) bool { return u.Each[o].Image == "" })
	if !missing || u.CopyImage == "" || control.Disabled("staged-copy") {
		return nil
	}
	for _, pod := range u.Pods() {
		if workload.NodeContainer(pod).Image == u.CopyImage {
			return nil
		}
	}
	for _, entry := range FutureUpgrades(n) {
		if entry.Image == "" || entry.Image == u.CopyImage {
			return fault.New(fault.Refused, "StatefulSet %s cannot be copied: its image %s belongs to upgrade %q and cannot run before its height", n.Spec.Workload.Template, u.CopyImage, entry.Name).
				Hint("wait for the upgrade, or restore the current image in that StatefulSet and name the new image in spec.upgrades")
		}
	}
	return nil
}
