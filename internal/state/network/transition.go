package network

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file stores transitions. A transition is the record of a pod restart in progress, kept in the status so that a
// later run can finish the restart. An ordinal is a chain node's index in the network. Where a transition is stored
// depends on the kind of chain node:
//   - For a validator, in its entry of status.roster.
//   - For a redundant node (an additional node that shares a validator's remote signer), in the field FurtherNodes of
//     that validator's entry.
//   - For a follower (a non-validator node, such as a sentry), in status.followers.
//
// Redundant nodes and followers together are called auxiliary nodes.

// TransitionOf returns a copy of a chain node's transition; nil if there is none.
func TransitionOf(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.Transition {
	if roster.IsFollower(ordinal) {
		return cmp.Or(FollowerStatusOf(n, ordinal), &v1alpha1.FollowerStatus{}).Transition.DeepCopy()
	}
	entry := RosterEntryOf(n, ordinal)
	switch {
	case entry == nil:
		return nil
	case !roster.IsAuxiliary(ordinal): // a validator's main node
		return entry.Transition.DeepCopy()
	}
	for _, node := range entry.FurtherNodes {
		if node.Name == roster.LayoutOf(n).Name(ordinal) {
			return node.Transition.DeepCopy()
		}
	}
	return nil
}

// NodesInTransition returns the nodes that have a transition. It omits a redundant node or a follower that was
// removed from the spec.
func NodesInTransition(n *v1alpha1.ValidatorNetwork) (ordinals roster.Ordinals) {
	for _, entry := range n.Status.Roster {
		if entry.Transition != nil {
			ordinals = append(ordinals, int(entry.Ordinal))
		}
		for _, node := range entry.FurtherNodes {
			if ordinal, inSpec := redundantNodeOrdinal(n, entry, node.Name); inSpec {
				ordinals = append(ordinals, ordinal)
			}
		}
	}
	for _, ordinal := range roster.FollowersOf(n) {
		if follower := FollowerStatusOf(n, ordinal); follower != nil && follower.Transition != nil {
			ordinals = append(ordinals, ordinal)
		}
	}
	slices.Sort(ordinals)
	return ordinals
}

// redundantNodeOrdinal returns the ordinal of a validator's redundant node. inSpec is false if the spec no longer has
// that node for this validator.
func redundantNodeOrdinal(n *v1alpha1.ValidatorNetwork, entry v1alpha1.RosterEntry, name string) (ordinal int, inSpec bool) {
	layout := roster.LayoutOf(n)
	ordinal, _ = layout.Ordinal(name)
	return ordinal, roster.IsAuxiliary(ordinal) && layout.ValidatorOf(ordinal) == int(entry.Ordinal)
}

// SetTransition records a node's transition, or removes it when t is nil.
func SetTransition(n *v1alpha1.ValidatorNetwork, ordinal int, t *v1alpha1.Transition) {
	t = t.DeepCopy()
	if t != nil {
		t.Stalled = clipMessage(t.Stalled)
	}
	savePreviousRevision(n, ordinal, t)
	if roster.IsFollower(ordinal) {
		syncFollowerEntries(n)
		if FollowerStatusOf(n, ordinal) != nil {
			FollowerStatusOf(n, ordinal).Transition = t
		}
		return
	}
	entry := EnsureRosterEntry(n, ordinal)
	entry.FurtherNodes = slices.DeleteFunc(entry.FurtherNodes, func(node v1alpha1.FurtherNodeStatus) bool {
		nodeOrdinal, inSpec := redundantNodeOrdinal(n, *entry, node.Name)
		return !inSpec || nodeOrdinal == ordinal
	})
	if !roster.IsAuxiliary(ordinal) {
		// Also record the validator's cluster, so that an edit of the spec cannot change it during the restart.
		entry.Transition, entry.Cluster = t, roster.LayoutOf(n).Cluster(ordinal)
	} else if t != nil {
		entry.FurtherNodes = append(entry.FurtherNodes, v1alpha1.FurtherNodeStatus{Name: roster.LayoutOf(n).Name(ordinal), Transition: *t})
		slices.SortFunc(entry.FurtherNodes, func(a, b v1alpha1.FurtherNodeStatus) int { return strings.Compare(a.Name, b.Name) })
	}
}

// CompleteTransition removes the transition of a restart that was verified, and records the revision with which the
// node now works. workloads must contain the verified pod.
func CompleteTransition(n *v1alpha1.ValidatorNetwork, workloads *workload.NodeStates, ordinal int) {
	t := TransitionOf(n, ordinal)
	if t == nil {
		return
	}
	// A transition can complete without a ready pod, because a node whose key has moved to another ValidatorNetwork
	// might be unable to start. Only a ready pod shows that its revision works.
	if state, name := workloads.ByOrdinal[ordinal], workloads.Layout.Name(ordinal); workload.IsReady(state.Pod) {
		previous := cmp.Or(n.Status.ProvenRevisions[name], t.FromRevision)
		if MightMigrateData(t) {
			previous = t.FromRevision
		}
		recordProvenRevision(n, name, previous, state.PodRevision, MightMigrateData(t))
	}
	if t.ToKey != "" { // the transition has recorded the new pod's key, and whether a remote signer holds it
		RosterEntryOf(n, ordinal).RemoteSigner = t.RemoteSigner
	}
	SetTransition(n, ordinal, nil)
}

// describeStalledTransitions joins the reasons of the transitions that wait for a user.
func describeStalledTransitions(n *v1alpha1.ValidatorNetwork) string {
	return clipMessage(strings.Join(stalledMessages(n), "; "))
}

func stalledMessages(n *v1alpha1.ValidatorNetwork) (messages []string) {
	for _, ordinal := range NodesInTransition(n) {
		if t := TransitionOf(n, ordinal); t.Stalled != "" {
			messages = append(messages, t.Stalled)
		}
	}
	return slices.Compact(messages)
}
