package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// RunningRevision returns the revision to which an upgrade or a recovery adds its image, if that is
// not the validator's pod template. Both restart all validators without a trial, so a pending change
// is deployed only on request: by a run without an image, or by a template that has the image.
func RunningRevision(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int, image string) string {
	unit, pods := u.Each[ordinal], map[string]int{}
	// A member above the replicas of a shared StatefulSet has no unit; the members with a pod decide.
	if image == "" || unit.Template == "" || unit.Image == image || control.Disabled("upgrade-failed-template") {
		return ""
	}
	for o, other := range u.Each {
		if other.Revision != "" && u.SameSet(o, ordinal) {
			pods[other.Revision]++
		}
	}
	pods = withoutSuperseded(n, pods)
	tried := pods[unit.Template]
	if delete(pods, unit.Template); len(pods) == 0 {
		return ""
	}
	running := slices.MaxFunc(slices.Sorted(maps.Keys(pods)), func(a, b string) int { return cmp.Compare(pods[a], pods[b]) })
	if tried > pods[running] && !slices.Contains(n.Status.FailedRevisions, unit.Template) {
		return ""
	}
	return running
}

// withoutSuperseded reduces the pod counts of a StatefulSet whose roll without rollback is unfinished to
// the revisions that can open the migrated data.
func withoutSuperseded(n *v1alpha1.ValidatorNetwork, pods map[string]int) map[string]int {
	rest := maps.Clone(pods)
	maps.DeleteFunc(rest, func(revision string, _ int) bool { return slices.Contains(n.Status.SupersededRevisions, revision) })
	if len(rest) == len(pods) {
		return pods
	}
	maps.DeleteFunc(rest, func(revision string, _ int) bool { return slices.Contains(n.Status.FailedRevisions, revision) })
	if len(rest) == 0 {
		return pods
	}
	return rest
}

// Discarded describes the pending change that RunningRevision leaves out.
func Discarded(u *workload.Units, ordinal int, image string) string {
	return fmt.Sprintf("the pending change of the pod template of StatefulSet %s (revision %s) is reverted, not deployed; apply it again with image %s",
		u.Order.StatefulSet(ordinal), u.Each[ordinal].Template, image)
}
