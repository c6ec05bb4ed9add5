package network

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Transition returns a copy of a node's transition; nil if there is none. A transition is a restart in
// progress, recorded in the status so that a later run can finish it.
func Transition(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.Transition {
	if roster.IsFollower(ordinal) {
		return cmp.Or(Follower(n, ordinal), &v1alpha1.FollowerStatus{}).Transition.DeepCopy()
	}
	e := Entry(n, ordinal)
	switch {
	case e == nil:
		return nil
	case !roster.IsFurther(ordinal):
		return e.Transition.DeepCopy()
	}
	for _, node := range e.FurtherNodes {
		if node.Name == roster.OrderOf(n).Name(ordinal) {
			return node.Transition.DeepCopy()
		}
	}
	return nil
}

// InTransition returns the nodes that have a transition. It omits a redundant node or a follower that was
// removed from the spec.
func InTransition(n *v1alpha1.ValidatorNetwork) (ordinals roster.Ordinals) {
	for _, e := range n.Status.Roster {
		if e.Transition != nil {
			ordinals = append(ordinals, int(e.Ordinal))
		}
		for _, node := range e.FurtherNodes {
			if o, described := furtherNode(n, e, node.Name); described {
				ordinals = append(ordinals, o)
			}
		}
	}
	for _, o := range roster.FollowersOf(n) {
		if f := Follower(n, o); f != nil && f.Transition != nil {
			ordinals = append(ordinals, o)
		}
	}
	slices.Sort(ordinals)
	return ordinals
}

func furtherNode(n *v1alpha1.ValidatorNetwork, e v1alpha1.RosterEntry, name string) (ordinal int, described bool) {
	order := roster.OrderOf(n)
	ordinal, _ = order.Ordinal(name)
	return ordinal, roster.IsFurther(ordinal) && order.ValidatorOf(ordinal) == int(e.Ordinal)
}

// SetTransition records a node's transition, or removes it when t is nil.
func SetTransition(n *v1alpha1.ValidatorNetwork, ordinal int, t *v1alpha1.Transition) {
	t = t.DeepCopy()
	if t != nil {
		t.Stalled = clip(t.Stalled)
	}
	keepEvidence(n, ordinal, t)
	if roster.IsFollower(ordinal) {
		listFollowers(n)
		if Follower(n, ordinal) != nil {
			Follower(n, ordinal).Transition = t
		}
		return
	}
	e := Ensure(n, ordinal)
	e.FurtherNodes = slices.DeleteFunc(e.FurtherNodes, func(node v1alpha1.FurtherNodeStatus) bool {
		o, described := furtherNode(n, *e, node.Name)
		return !described || o == ordinal
	})
	if !roster.IsFurther(ordinal) {
		e.Transition, e.Cluster = t, roster.OrderOf(n).Cluster(ordinal) // pin the cluster, so that an edit of the spec cannot change it
	} else if t != nil {
		e.FurtherNodes = append(e.FurtherNodes, v1alpha1.FurtherNodeStatus{Name: roster.OrderOf(n).Name(ordinal), Transition: *t})
		slices.SortFunc(e.FurtherNodes, func(a, b v1alpha1.FurtherNodeStatus) int { return strings.Compare(a.Name, b.Name) })
	}
}

// CompleteTransition removes a transition that was verified, and records its result. u must contain the
// verified pod.
func CompleteTransition(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int) {
	t := Transition(n, ordinal)
	if t == nil {
		return
	}
	if unit, name := u.Each[ordinal], u.Order.Name(ordinal); workload.Ready(unit.Pod) { // a node whose key has moved away need not start
		previous := cmp.Or(n.Status.ProvenRevisions[name], t.FromRevision)
		if Migrates(t) {
			previous = t.FromRevision
		}
		noteProven(n, name, previous, unit.Revision, Migrates(t))
	}
	if t.ToKey != "" {
		Entry(n, ordinal).RemoteSigner = t.RemoteSigner
	}
	SetTransition(n, ordinal, nil)
}

// stalledTransitions joins the reasons of the transitions that wait for a user.
func stalledTransitions(n *v1alpha1.ValidatorNetwork) string {
	return clip(strings.Join(stalledMessages(n), "; "))
}

func stalledMessages(n *v1alpha1.ValidatorNetwork) (all []string) {
	for _, o := range InTransition(n) {
		if t := Transition(n, o); t.Stalled != "" {
			all = append(all, t.Stalled)
		}
	}
	return slices.Compact(all)
}
