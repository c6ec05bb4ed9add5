package rollout

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// edit adds to a world what its fields cannot express.
type edit func(*Planner)

// with returns the facts of a world after some edits.
func (w world) with(edits ...edit) *Planner {
	f := w.facts()
	for _, change := range edits {
		change(f)
	}
	return f
}

// units changes the units of some nodes, or of all three.
func units(change func(*workload.NodeState), nodes ...int) edit {
	if len(nodes) == 0 {
		nodes = all
	}
	return func(f *Planner) {
		for _, o := range nodes {
			unit := f.states.ByOrdinal[o]
			change(&unit)
			f.states.ByOrdinal[o] = unit
		}
	}
}

func stopped(node int) edit { return units(func(u *workload.NodeState) { u.ExpectsPod = false }, node) }

func template(revision string) edit {
	return units(func(u *workload.NodeState) { u.TemplateRevision = revision })
}

func templateImage(image string) edit {
	return units(func(u *workload.NodeState) { u.TemplateImage = image })
}

// exited ends the node container of some pods.
func exited(code int32, message string, nodes ...int) edit {
	pod := podIn(corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Message: message}})
	return units(func(u *workload.NodeState) { u.Pod = pod }, nodes...)
}

// recovered makes some pods run and be ready after an exit.
func recovered(code int32, message string, nodes ...int) edit {
	pod := runningPod.DeepCopy()
	pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: code, Message: message}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	return units(func(u *workload.NodeState) { u.Pod = pod }, nodes...)
}

func inTransition(node int, t v1alpha1.Transition) edit {
	return func(f *Planner) { network.EnsureRosterEntry(f.vnet, node).Transition = &t }
}

// upgradedFrom records an upgrade that has replaced some revisions.
func upgradedFrom(revisions ...string) edit {
	return func(f *Planner) {
		f.vnet.Status.Upgrades = append(f.vnet.Status.Upgrades, v1alpha1.UpgradeStatus{Name: "past", PreviousRevisions: revisions, PreviousImages: []string{"v0"}})
	}
}

func hasFailed(revisions ...string) edit {
	return func(f *Planner) { f.vnet.Status.FailedRevisions = revisions }
}

// withoutLastEntry removes node 2 from the roster.
func withoutLastEntry(f *Planner) { f.vnet.Status.Roster = f.vnet.Status.Roster[:2] }

// follower is the node that withFollower adds.
var follower = func() int {
	f := world{pods: "aaa"}.with(declareFollower)
	return f.states.Layout.Followers()[0]
}()

func declareFollower(f *Planner) {
	f.vnet.Spec.Workload.Followers = []v1alpha1.FollowerSpec{{Name: "sentry", StatefulSet: "sentry"}}
	f.states.Layout = roster.LayoutOf(f.vnet)
}

// withFollower adds a follower with revision af, whose own StatefulSet has the template tf and is not paused.
func withFollower(f *Planner) {
	declareFollower(f)
	f.states.ByOrdinal[follower] = workload.NodeState{ExpectsPod: true, Pod: runningPod, IsOutdated: true, PodRevision: "af", CurrentRevision: "af", TemplateRevision: "tf", NextPodRevision: "tf"}
}
