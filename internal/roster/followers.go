package roster

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// firstFollower is the ordinal (a node's numeric ID in an Order) of the first entry of
// spec.workload.followers.
const firstFollower = 2_000_000_000

// IsFollower reports whether an ordinal is that of a follower: a full node that signs for no validator.
func IsFollower(ordinal int) bool { return ordinal >= firstFollower }

// WithoutFollowers returns the given nodes that belong to a validator.
func WithoutFollowers(nodes Ordinals) Ordinals {
	if !slices.ContainsFunc(nodes, IsFollower) {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), IsFollower)
}

// FollowersAmong returns the given nodes that are followers.
func FollowersAmong(nodes Ordinals) Ordinals { return nodes.Without(WithoutFollowers(nodes)) }

// Followers returns all followers.
func (o Order) Followers() (all Ordinals) {
	for i := range o.followers {
		all = append(all, firstFollower+i)
	}
	return all
}

// FollowersOf is OrderOf(n).Followers() without the cost of an order.
func FollowersOf(n *v1alpha1.ValidatorNetwork) Ordinals {
	return Order{followers: n.Spec.Workload.Followers}.Followers()
}

// FollowerName is OrderOf(n).Name(ordinal) for a follower, without the cost of an order.
func FollowerName(n *v1alpha1.ValidatorNetwork, ordinal int) string {
	return Order{followers: n.Spec.Workload.Followers}.Name(ordinal)
}

func (o Order) followerNamed(name string) (ordinal int, ok bool) {
	i := slices.IndexFunc(o.followers, func(f v1alpha1.FollowerSpec) bool { return f.Name == name })
	return firstFollower + i, i >= 0
}

func (o Order) followerEntry(ordinal int) v1alpha1.NodeSpec {
	if ordinal-firstFollower >= len(o.followers) {
		return v1alpha1.NodeSpec{}
	}
	f := o.followers[ordinal-firstFollower]
	return v1alpha1.NodeSpec{
		Name: f.Name, Cluster: f.Cluster, StatefulSet: f.StatefulSet, Replica: f.Replica,
		Deployment: f.Deployment, Pod: f.Pod, Selector: f.Selector, RPC: f.RPC, PodPort: f.PodPort,
	}
}

// checkFollowers returns a fault.Config error if a follower has the name or the pod of another node.
func (o Order) checkFollowers() error {
	if len(o.followers) == 0 {
		return nil
	}
	type place struct{ cluster, deployment, pod string }
	owners := map[place]string{}
	for _, ordinal := range o.Separate() {
		node, at := o.Node(ordinal), place{cluster: o.Cluster(ordinal)}
		at.deployment = node.Deployment
		if at.deployment == "" {
			at.pod = o.Pod(ordinal)
		}
		var why string
		switch named, _ := o.Ordinal(node.Name); {
		case !IsFollower(ordinal):
		case named != ordinal:
			why = "another node has that name"
		case node.StatefulSet == o.set && !o.Named():
			why = "each pod of StatefulSet " + o.set + " is a validator"
		case owners[at] != "":
			why = "its pod belongs to " + owners[at]
		}
		owners[at] = o.Title(ordinal)
		if why != "" {
			return fault.New(fault.Config, "entry %s of spec.workload.followers is invalid", node.Name).Because("%s", why).
				Hint("correct or remove the entry: %s", edit.Network(o.object))
		}
	}
	return nil
}
