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

// This file decides which followers an upgrade or a recovery skips, and which validators depend on them.

// UsesOtherRepository reports whether a follower's image comes from another repository than every validator's image,
// and than newImage (which can be empty). Such a follower might run another binary or start script, so it must not get
// the validators' image.
func UsesOtherRepository(states *workload.NodeStates, follower int, newImage string) bool {
	repository := workload.Repository(states.ByOrdinal[follower].TemplateImage)
	for ordinal, state := range states.ByOrdinal {
		if !roster.IsFollower(ordinal) &&
			(workload.Repository(state.TemplateImage) == repository || workload.Repository(workload.NodeContainer(state.Pod).Image) == repository) {
			return false
		}
	}
	return repository != workload.Repository(newImage)
}

// FollowerSkipReason returns why a follower is skipped when an image is deployed. If image is empty, the deployment
// uses the follower's own pod template instead. The result is empty for a follower that is not skipped, and for a
// validator's node.
func FollowerSkipReason(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, ordinal int, image string) string {
	if !roster.IsFollower(ordinal) {
		return ""
	}
	switch state, pending := states.ByOrdinal[ordinal], network.TransitionOf(vnet, ordinal); {
	case state.TemplateImage == "":
		return cmp.Or(state.NoPodReason, "Rollcall does not edit its workload")
	case pending != nil && pending.Kind == v1alpha1.TransitionUpgrade: // its upgrade has already begun
	case image == "" && !state.IsOutdated && !state.MightRunCosmovisor():
		return "its pod template has no pending change"
	case image != "" && UsesOtherRepository(states, ordinal, image) && rollout.UpgradeThatOutdates(vnet, "", state.TemplateImage) == nil:
		return "its image " + state.TemplateImage + " is from another repository than the validators'"
	}
	return ""
}

// ValidatorsCutOffWithout returns the validators that would be cut off from the quorum if the given followers stopped.
// isLostPeer selects the peers outside this network that would stop too, and may be nil.
func ValidatorsCutOffWithout(observed *census.Census, followers roster.Ordinals, isLostPeer func(chain.Peer) bool) roster.Ordinals {
	withoutLostPeers, identified := *observed, observed.Mesh.WithoutOutsidePeers()
	withoutLostPeers.Mesh = maps.Clone(observed.Mesh)
	for ordinal, node := range observed.Mesh {
		if isLostPeer != nil && !roster.IsFollower(ordinal) {
			node.Peers = slices.DeleteFunc(slices.Clone(node.Peers), func(peer chain.Peer) bool {
				return isLostPeer(peer) && !slices.Contains(identified[ordinal].Peers, peer)
			})
			withoutLostPeers.Mesh[ordinal] = node
		}
	}
	before, after := strongestGroup(observed, mesh.OutsideConnected, nil), strongestGroup(&withoutLostPeers, mesh.OutsideConnected, followers)
	// If no group keeps a quorum, all validators are cut off from it.
	if before.HasQuorum() && !after.HasQuorum() {
		after.ordinals = nil
	}
	return slices.DeleteFunc(before.ordinals.Without(after.ordinals),
		func(ordinal int) bool { return observed.Get(ordinal) == nil || observed.Get(ordinal).SetEntry == nil })
}

// NodesForHaltHeight returns the nodes on which to set a halt height, or from which to remove it if height is 0. It
// omits failed followers, because their restart could not be verified.
func NodesForHaltHeight(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals, height int64) roster.Ordinals {
	return NodesToUpdate(vnet, observed, desired).Union(slices.DeleteFunc(RunningFollowers(observed.NodeStates), func(ordinal int) bool {
		state, pending := observed.NodeStates.ByOrdinal[ordinal], network.TransitionOf(vnet, ordinal)
		stalled := pending != nil && pending.Stalled != ""
		failed := observed.Get(ordinal) == nil || pending == nil && !observed.IsReadyAndSynced(*observed.Get(ordinal)) ||
			stalled || rollout.NewPlanner(vnet, observed.NodeStates).HasFailedTemplate(ordinal)
		uneditable := state.TemplateImage == "" || state.Controller != "" || state.RestartBlocker != nil
		return uneditable || failed ||
			height > 0 && UsesOtherRepository(observed.NodeStates, ordinal, "")
	}))
}
