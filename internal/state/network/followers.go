package network

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file maintains status.followers. A follower is a full node that signs for no validator, and a
// transition is a restart in progress.

// Follower returns the status of a follower; nil if it has none.
func Follower(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.FollowerStatus {
	name := roster.FollowerName(n, ordinal)
	if i := slices.IndexFunc(n.Status.Followers, func(f v1alpha1.FollowerStatus) bool { return f.Name == name }); i >= 0 {
		return &n.Status.Followers[i]
	}
	return nil
}

// listFollowers makes status.followers match the spec. A removed follower's transition is dropped with its
// entry.
func listFollowers(n *v1alpha1.ValidatorNetwork) {
	var all []v1alpha1.FollowerStatus
	for _, o := range roster.FollowersOf(n) {
		all = append(all, *cmp.Or(Follower(n, o), &v1alpha1.FollowerStatus{Name: roster.FollowerName(n, o)}))
	}
	n.Status.Followers = all
}

func recordFollowers(n *v1alpha1.ValidatorNetwork, c *census.Census) {
	listFollowers(n)
	for _, v := range c.Followers() {
		if f := Follower(n, v.Ordinal); f != nil {
			f.Following = c.Health(v).State != census.Down
		}
	}
}

// InBlockingTransition is like InTransition, but omits followers whose transition is stalled, because they
// block no validator.
func InBlockingTransition(n *v1alpha1.ValidatorNetwork) roster.Ordinals {
	return slices.DeleteFunc(InTransition(n), func(o int) bool { return roster.IsFollower(o) && Transition(n, o).Stalled != "" })
}
