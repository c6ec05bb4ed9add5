package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file determines which nodes an upgrade covers, and what a started upgrade has left to do. A transition is the
// status record of a node's unfinished upgrade; it is stalled if it needs a user. A follower is a node without a
// validator.

// Scope returns the validators whose workloads an upgrade changes: all that exist, with or
// without a stake. A follower, or a spare node in a StatefulSet of its own, is left out if Rollcall may not
// delete its pod.
func Scope(ctx context.Context, s *step.Session, u *workload.Units) (scope roster.Ordinals) {
	for _, o := range slices.Sorted(maps.Keys(u.Each)) {
		unit := u.Each[o]
		spare := u.Set == nil && !s.WantedNodes().Has(o) && network.Entry(s.Network, o) == nil
		if roster.IsFollower(o) {
			spare = s.HasRunAccount()
		}
		if unit.Image == "" || spare && unit.Pod != nil && s.Workload.MayRestart(ctx, unit.Pod) != nil {
			continue
		}
		scope = append(scope, o)
	}
	return scope
}

// Incomplete reports, from the status and the pods alone, whether the newest started upgrade may
// have work left.
func Incomplete(n *v1alpha1.ValidatorNetwork, u *workload.Units) bool {
	if len(n.Status.Upgrades) == 0 {
		return false
	}
	returned, unknown := deferred(n.Status.Upgrades[0], u)
	if !n.Status.Upgrades[0].Applied || len(transitions(n))+len(returned)+len(unknown) > 0 {
		return true
	}
	for o, unit := range u.Each {
		if !unit.Asked || plan.LeftBehind(n, u, o, n.Status.Upgrades[0].Image) != "" {
			continue
		}
		hasPrevious := rollout.PodPredates(n, unit) != nil || rollout.NextPredates(n, unit) != nil
		if hasPrevious || parseStop(exitMessage(unit)).kind == premature {
			return true
		}
	}
	return false
}

func exitMessage(u workload.Unit) string {
	if exit := workload.LastExit(u.Pod); exit != nil && !workload.Ready(u.Pod) {
		return exit.Message
	}
	return ""
}

// transitions returns the validators with an Upgrade transition.
func transitions(n *v1alpha1.ValidatorNetwork) roster.Ordinals {
	return slices.DeleteFunc(network.InTransition(n), func(o int) bool { return network.Transition(n, o).Kind != v1alpha1.TransitionUpgrade })
}

// canFixTemplate reports whether a workload's template has the new binary, or would get it from the upgrade's image.
func canFixTemplate(n *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, u workload.Unit) bool {
	return rollout.Predates(n, u.Template, u.Image) == nil || record.Image != "" && u.Image != record.Image
}

// mayDowngrade reports whether a pod that got the new binary too early may get the previous revision again. During
// that change, a shared StatefulSet would give the previous revision to any other recreated pod. That is acceptable
// only if the chain has stopped at the upgrade, and may need this validator.
func (f *Facts) mayDowngrade(record v1alpha1.UpgradeStatus, ordinal int, stopped bool) bool {
	u := f.Units
	if passed := max(f.Head, f.s.Network.Status.Height) > record.Height+1; passed && !f.Outside && len(u.Asked()) > 1 {
		stopped = false // the chain has stopped later, for another cause
	}
	return slices.Contains(record.PreviousRevisions, u.Each[ordinal].Current) &&
		(!u.Shared(ordinal) || stopped || control.Disabled("shared-downgrade"))
}

// Remaining describes the work that the newest started upgrade has left, or returns "" if there is none. actionable
// is true if a run can do that work now. c is nil if the chain could not be observed.
func (f *Facts) Remaining(ctx context.Context, c *census.Census) (what string, actionable bool) {
	n := f.s.Network
	record, stalled := n.Status.Upgrades[0], false
	entry := network.UpgradeEntry(n, record.Name)
	if returned, _ := deferred(record, f.Units); len(returned) > 0 {
		return "the cluster of " + f.Units.Order.Title(returned[0]) + " responds again", true
	}
	unknown := f.Units.Unknown()
	if len(unknown) > 0 {
		what = describeDeferred(f.Units, unknown)
	}
	for _, o := range transitions(n).Without(unknown) {
		t := network.Transition(n, o)
		// One node that works does not resume a halted chain, and another run would only keep the lock.
		unblocked := c != nil && !c.Halted() && plan.Unblocked(c, o, t)
		imageChanged := entry != nil && entry.Image != record.Image
		if t.Stalled == "" || unblocked || imageChanged {
			return f.Units.Order.Title(o) + " is not proven to sign with the new binary", true
		}
		what, stalled = t.Stalled, true
	}
	if !record.Applied && !stalled {
		return "no upgraded validator has signed a block yet", true
	}
	for _, o := range f.included(f.Units.AskedNodes(), record.Image) {
		what, actionable = f.remainingOf(ctx, c, o, what)
		if actionable {
			return what, true
		}
	}
	return what, false
}

// remainingOf is Remaining for one node. It returns the argument what unchanged if it finds nothing more urgent.
func (f *Facts) remainingOf(ctx context.Context, c *census.Census, o int, what string) (_ string, actionable bool) {
	n := f.s.Network
	record := n.Status.Upgrades[0]
	u := chain.Upgrade{Name: record.Name, Height: record.Height}
	unit, title := f.Units.Each[o], f.Units.Order.Title(o)
	t := network.Transition(n, o)
	switch {
	case t != nil && t.Kind == v1alpha1.TransitionUpgrade && !wouldLoseBinary(n, record, unit): // stalled; Remaining has reported it
	case awaitsSuccessor(n, unit):
	case rollout.PodPredates(n, unit) != nil && refuseStart(ctx, f.s, o) != nil:
		what = title + " is not restarted while its Secret holds another private key, or that of a remote signer or of another network"
	case rollout.PodPredates(n, unit) != nil && f.halted(ctx, o, u):
		what = title + " has halted with the previous binary"
		if canFixTemplate(n, record, unit) {
			return what, true
		}
		what += ", and its pod template still has that binary"
	case unit.Pod != nil && f.early(ctx, o, u) && slices.Contains(record.PreviousRevisions, unit.Current):
		what = title + " has the new binary below the height"
		if f.mayDowngrade(record, o, getsNoBlocks(c)) {
			return what, true
		}
		what += fmt.Sprintf(", and needs a snapshot from above height %d", record.Height)
	case rollout.NextPredates(n, unit) != nil && f.needsNewTemplate(o):
		what = "a lost pod of " + f.Units.Order.Workload(o).String() + " would get the previous binary"
		if canFixTemplate(n, record, unit) {
			return what, true
		}
	case rollout.PodPredates(n, unit) != nil && what == "":
		what = fmt.Sprintf("%s keeps the previous binary until its node reaches height %d", title, record.Height)
	}
	return what, false
}

// needsNewTemplate reports whether a lost pod of a node's workload must get the new binary.
func (f *Facts) needsNewTemplate(ordinal int) bool {
	u, n := f.Units, f.s.Network
	if !u.Shared(ordinal) {
		return rollout.PodPredates(n, u.Each[ordinal]) == nil
	}
	behind := func(o int) bool { return u.Each[o].Pod == nil || rollout.PodPredates(n, u.Each[o]) != nil }
	if record := n.Status.Upgrades[0]; record.Applied && f.Head < record.Height && len(slices.DeleteFunc(u.AskedNodes(), behind)) == 0 {
		return false // no pod or node shows the upgrade, so the nodes may be starting a new chain
	}
	return !setIsBehind(u, ordinal, behind)
}

// wouldLoseBinary reports whether an upgraded pod would come back with the previous binary, and a run can correct that.
func wouldLoseBinary(n *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, unit workload.Unit) bool {
	upgraded := unit.Pod != nil && rollout.PodPredates(n, unit) == nil
	return upgraded && rollout.NextPredates(n, unit) != nil && canFixTemplate(n, record, unit)
}

// awaitsSuccessor reports whether a pod is terminating, and its successor gets the new binary.
func awaitsSuccessor(n *v1alpha1.ValidatorNetwork, unit workload.Unit) bool {
	return unit.Pod != nil && unit.Pod.DeletionTimestamp != nil && rollout.NextPredates(n, unit) == nil
}

// getsNoBlocks reports whether none of the network's nodes is known to follow a running chain.
func getsNoBlocks(c *census.Census) bool { return c == nil || c.Halted() || len(c.Observers()) == 0 }
