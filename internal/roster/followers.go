package roster

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// This file handles followers: chain nodes that the network manages but that are not validators, such as sentries and
// RPC nodes. A Layout lists all chain nodes of a network, and identifies each by a number, its ordinal.

// firstFollower is the ordinal of the first entry of spec.workload.followers. It is far above all other ordinals, so
// the number alone shows that a node is a follower.
const firstFollower = 2_000_000_000

// IsFollower reports whether an ordinal is that of a follower: a full node that signs for no validator.
func IsFollower(ordinal int) bool { return ordinal >= firstFollower }

// WithoutFollowers returns the given nodes, except for the followers.
func WithoutFollowers(nodes Ordinals) Ordinals {
	if !slices.ContainsFunc(nodes, IsFollower) {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), IsFollower)
}

// FollowersAmong returns the given nodes that are followers.
func FollowersAmong(nodes Ordinals) Ordinals { return nodes.Without(WithoutFollowers(nodes)) }

// Followers returns all followers.
func (l Layout) Followers() (all Ordinals) {
	for i := range l.followers {
		all = append(all, firstFollower+i)
	}
	return all
}

// FollowersOf returns the ordinals of a network's followers. It is cheaper than building the whole Layout.
func FollowersOf(vnet *v1alpha1.ValidatorNetwork) Ordinals {
	return Layout{followers: vnet.Spec.Workload.Followers}.Followers()
}

// FollowerName returns the name of a network's follower. It is cheaper than building the whole Layout.
func FollowerName(vnet *v1alpha1.ValidatorNetwork, ordinal int) string {
	return Layout{followers: vnet.Spec.Workload.Followers}.Name(ordinal)
}

func (l Layout) followerNamed(name string) (ordinal int, ok bool) {
	i := slices.IndexFunc(l.followers, func(f v1alpha1.FollowerSpec) bool { return f.Name == name })
	return firstFollower + i, i >= 0
}

func (l Layout) followerEntry(ordinal int) v1alpha1.NodeSpec {
	if ordinal-firstFollower >= len(l.followers) {
		return v1alpha1.NodeSpec{}
	}
	follower := l.followers[ordinal-firstFollower]
	return v1alpha1.NodeSpec{
		Name: follower.Name, Cluster: follower.Cluster, StatefulSet: follower.StatefulSet, Replica: follower.Replica,
		Deployment: follower.Deployment, Pod: follower.Pod, Selector: follower.Selector, RPC: follower.RPC, PodPort: follower.PodPort,
	}
}

// checkFollowers returns a fault.Config error if a follower has the name or the pod of another node.
func (l Layout) checkFollowers() error {
	if len(l.followers) == 0 {
		return nil
	}
	type podLocation struct{ cluster, deployment, pod string }
	nodeNameByPod := map[podLocation]string{}
	for _, ordinal := range l.NamedNodes() {
		node, location := l.NodeSpec(ordinal), podLocation{cluster: l.Cluster(ordinal)}
		location.deployment = node.Deployment
		if location.deployment == "" {
			location.pod = l.PodName(ordinal)
		}
		var problem string
		switch ordinalOfName, _ := l.Ordinal(node.Name); {
		case !IsFollower(ordinal): // only followers are checked; the pod of any other node is just recorded below
		case ordinalOfName != ordinal:
			problem = "another node has that name"
		case node.StatefulSet == l.statefulSetPattern && !l.HasNamedValidators():
			problem = "each pod of StatefulSet " + l.statefulSetPattern + " is a validator"
		case nodeNameByPod[location] != "":
			problem = "its pod belongs to " + nodeNameByPod[location]
		}
		nodeNameByPod[location] = l.DisplayName(ordinal)
		if problem != "" {
			return fault.New(fault.Config, "entry %s of spec.workload.followers is invalid", node.Name).Because("%s", problem).
				WithAdvice("correct or remove the entry: %s", edit.Network(l.networkMeta))
		}
	}
	return nil
}
