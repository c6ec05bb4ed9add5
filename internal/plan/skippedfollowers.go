package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides which followers an upgrade or a recovery skips, and which validators depend on them. A
// follower is a managed node without a stake, such as a sentry.

// OtherImage reports whether a follower's image repository differs from those of all validators, and from that of
// image, which may be empty. Such a node may run another binary or start script.
func OtherImage(u *workload.Units, follower int, image string) bool {
	own := workload.Repository(u.Each[follower].Image)
	for o, unit := range u.Each {
		if !roster.IsFollower(o) &&
			(workload.Repository(unit.Image) == own || workload.Repository(workload.NodeContainer(unit.Pod).Image) == own) {
			return false
		}
	}
	return own != workload.Repository(image)
}

// LeftBehind returns why a follower is skipped when an image is deployed. An empty image means its pending pod
// template. The result is empty for a follower that is not skipped, and for a validator's node.
func LeftBehind(n *v1alpha1.ValidatorNetwork, u *workload.Units, ordinal int, image string) string {
	if !roster.IsFollower(ordinal) {
		return ""
	}
	switch unit, t := u.Each[ordinal], network.Transition(n, ordinal); {
	case unit.Image == "":
		return cmp.Or(unit.Lacks, "Rollcall does not edit its workload")
	case t != nil && t.Kind == v1alpha1.TransitionUpgrade:
	case image == "" && !unit.Old && !unit.MaySwitch():
		return "its pod template has no pending change"
	case image != "" && OtherImage(u, ordinal, image) && rollout.Predates(n, "", unit.Image) == nil:
		return "its image " + unit.Image + " is from another repository than the validators'"
	}
	return ""
}

// Stranded returns the signing validators that lose the quorum without some followers, and without the
// unmanaged peers that gone selects. gone may be nil.
func Stranded(c *census.Census, followers roster.Ordinals, gone func(chain.Peer) bool) roster.Ordinals {
	rest, identified := *c, c.Mesh.Identified()
	rest.Mesh = maps.Clone(c.Mesh)
	for o, node := range c.Mesh {
		if gone != nil && !roster.IsFollower(o) {
			node.Peers = slices.DeleteFunc(slices.Clone(node.Peers), func(p chain.Peer) bool {
				return gone(p) && !slices.Contains(identified[o].Peers, p)
			})
			rest.Mesh[o] = node
		}
	}
	before, after := strongestGroup(c, mesh.OutsideConnected, nil), strongestGroup(&rest, mesh.OutsideConnected, followers)
	if before.OK() && !after.OK() {
		after.ordinals = nil
	}
	return slices.DeleteFunc(before.ordinals.Without(after.ordinals), func(o int) bool { return c.Get(o) == nil || c.Get(o).Member == nil })
}

// HaltingNodes returns the nodes on which to set a halt height, or from which to remove it if height is 0. It
// omits failed followers, because their restart could not be verified.
func HaltingNodes(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals, height int64) roster.Ordinals {
	return Covered(n, c, wanted).And(slices.DeleteFunc(RunningFollowers(c.Units), func(o int) bool {
		unit, t := c.Units.Each[o], network.Transition(n, o)
		stalled := t != nil && t.Stalled != ""
		failed := c.Get(o) == nil || t == nil && !c.Serves(*c.Get(o)) ||
			stalled || rollout.Of(n, c.Units).FailedBefore(o)
		uneditable := unit.Image == "" || unit.Controller != "" || unit.Obstacle != nil
		return uneditable || failed ||
			height > 0 && OtherImage(c.Units, o, "")
	}))
}
