package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// RunningRevision returns the revision to which an upgrade or a recovery adds its image, if that is
// not the validator's pod template. Both restart all validators without a trial, so a pending change
// is deployed only on request: by a run without an image, or by a template that has the image.
func RunningRevision(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int, image string) string {
	unit, pods, proven := u.Each[ordinal], map[string]int{}, map[string]bool{}
	// A member above the replicas of a shared StatefulSet has no unit; the members with a pod decide.
	if image == "" || unit.Template == "" || unit.Image == image || control.Disabled("upgrade-failed-template") {
		return ""
	}
	for o, other := range u.Each {
		if other.Revision != "" && u.SameSet(o, ordinal) {
			pods[other.Revision]++
			proven[other.Revision] = proven[other.Revision] || hasSigned(n, o, other)
		}
	}
	pods = withoutSuperseded(n, pods, proven)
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
// the proven revisions that can open the migrated data.
func withoutSuperseded(n *v1alpha1.ValidatorNetwork, pods map[string]int, proven map[string]bool) map[string]int {
	rest := maps.Clone(pods)
	maps.DeleteFunc(rest, func(revision string, _ int) bool { return slices.Contains(n.Status.SupersededRevisions, revision) })
	if len(rest) == len(pods) {
		return pods
	}
	maps.DeleteFunc(rest, func(revision string, _ int) bool {
		return !proven[revision]
	})
	if len(rest) == 0 {
		return pods
	}
	return rest
}

// hasSigned reports whether the revision of a validator's pod counts as proven: the validator has voting power,
// and the revision is not on trial. A revision that has failed counts only where a validator signs with it,
// because the failure then had another cause.
func hasSigned(n *v1alpha1.ValidatorNetwork, ordinal int, u workload.Unit) bool {
	e := network.Entry(n, ordinal)
	if e == nil || e.Power == 0 || OnTrial(network.Transition(n, ordinal), u) {
		return false
	}
	return !slices.Contains(n.Status.FailedRevisions, u.Revision) || e.Signing && workload.Ready(u.Pod) && !control.Disabled("migration-of-a-failed-roll")
}

// OnTrial reports whether a pod has a revision that its restart has not proven. An upgrade or a recovery
// may have superseded that restart. t may be nil.
func OnTrial(t *v1alpha1.Transition, u workload.Unit) bool {
	if t == nil || t.FromRevision == u.Revision {
		return false
	}
	superseded := t.Kind == v1alpha1.TransitionUpgrade || t.Kind == v1alpha1.TransitionRecover
	return t.Kind == v1alpha1.TransitionRestart || superseded && u.Pod != nil && string(u.Pod.UID) == t.Pod
}

// Discarded describes the pending change that RunningRevision leaves out.
func Discarded(u *workload.Units, ordinal int, image string) string {
	return fmt.Sprintf("the pending change of the pod template of StatefulSet %s (revision %s) is reverted, not deployed; apply it again with image %s",
		u.Order.StatefulSet(ordinal), u.Each[ordinal].Template, image)
}
