package network

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file maintains status.followers.

// FollowerStatusOf returns the status of a follower; nil if it has none.
func FollowerStatusOf(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.FollowerStatus {
	name := roster.FollowerName(n, ordinal)
	if i := slices.IndexFunc(n.Status.Followers, func(f v1alpha1.FollowerStatus) bool { return f.Name == name }); i >= 0 {
		return &n.Status.Followers[i]
	}
	return nil
}

// syncFollowerEntries makes status.followers match the spec. A removed follower's transition is dropped with its
// entry.
func syncFollowerEntries(n *v1alpha1.ValidatorNetwork) {
	var entries []v1alpha1.FollowerStatus
	for _, ordinal := range roster.FollowersOf(n) {
		entries = append(entries, *cmp.Or(FollowerStatusOf(n, ordinal), &v1alpha1.FollowerStatus{Name: roster.FollowerName(n, ordinal)}))
	}
	n.Status.Followers = entries
}

// recordFollowers records from a census whether each follower keeps up with the chain.
func recordFollowers(n *v1alpha1.ValidatorNetwork, observed *census.Census) {
	syncFollowerEntries(n)
	for _, follower := range observed.Followers() {
		if status := FollowerStatusOf(n, follower.Ordinal); status != nil {
			status.Following = observed.Health(follower).State != census.Down
		}
	}
}

// NodesInBlockingTransition returns the chain nodes that have a transition. It omits a follower whose transition is
// stalled (waits for a user), because that follower blocks no validator.
func NodesInBlockingTransition(n *v1alpha1.ValidatorNetwork) roster.Ordinals {
	isStalledFollower := func(ordinal int) bool { return roster.IsFollower(ordinal) && TransitionOf(n, ordinal).Stalled != "" }
	return slices.DeleteFunc(NodesInTransition(n), isStalledFollower)
}
