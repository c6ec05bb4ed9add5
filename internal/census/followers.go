package census

import (
	"cmp"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file evaluates followers: chain nodes that the network manages but that are not validators, such as sentries and
// RPC nodes. A Census stores followers in the type Validator too.

// followerTimeout is the request timeout for a follower. It is short, because a census waits for all responses, and an
// overloaded follower must not delay it.
const followerTimeout = 2 * time.Second

// timeoutOf returns the request timeout for the node with the given ordinal.
func timeoutOf(ordinal int) time.Duration {
	if roster.IsFollower(ordinal) {
		return followerTimeout
	}
	return nodeTimeout
}

// The health reasons that apply only to followers.
const (
	ReasonFollowing  diag.Reason = "Following"  // the follower is healthy and synced
	ReasonOtherChain diag.Reason = "OtherChain" // its RPC endpoint serves another chain
	ReasonHasStake   diag.Reason = "HasStake"   // it runs with a key that is in the consensus set
)

// IsFollower reports whether a node is a follower. Its Identity, SetEntry and StakingRecord are then empty.
func (v Validator) IsFollower() bool { return roster.IsFollower(v.Ordinal) }

// Followers returns the nodes of spec.workload.followers.
func (c *Census) Followers() []Validator {
	return slices.DeleteFunc(slices.Clone(c.AuxiliaryNodes), func(v Validator) bool { return !v.IsFollower() })
}

// NonFollowerNodes returns all nodes except the followers.
func (c *Census) NonFollowerNodes() []Validator {
	return slices.Concat(c.Validators, slices.DeleteFunc(slices.Clone(c.AuxiliaryNodes), Validator.IsFollower))
}

// FollowerMisconfiguration returns a reason and a message if a node should not be listed as a follower: it serves
// another chain, or runs with a validator's key. Both results are empty otherwise.
func (c *Census) FollowerMisconfiguration(node Validator) (diag.Reason, string) {
	switch {
	case !node.IsFollower(): // nothing to check
	case fault.HasCode(node.NodeErr, fault.Config):
		return ReasonOtherChain, "its RPC endpoint does not serve this chain: " + node.NodeErr.Error()
	case node.Node != nil && node.Node.Address != "":
		if _, inSet := c.ConsensusSet.Find(node.Node.Address); inSet {
			return ReasonHasStake, "its node runs with key " + node.Node.Address + ", which is in the consensus set"
		}
	}
	return "", ""
}

// followerHealth returns the health of a follower. A follower that lacks the chain's latest blocks is Down.
func (c *Census) followerHealth(node Validator) Verdict {
	nodeWorkload := c.NodeStates.ByOrdinal[node.Ordinal]
	synced, _ := c.IsSynced(&node)
	stateIfFaulty := Down
	if synced {
		stateIfFaulty = Degraded
	}
	if reason, message := c.FollowerMisconfiguration(node); reason != "" {
		return Verdict{stateIfFaulty, reason, message}
	}
	switch reason, message := PodProblem(node.Pod, c.TakenAt); {
	case nodeWorkload.ClusterErr != nil:
		return Verdict{Down, ReasonClusterUnknown, "the pod is unknown, because " + nodeWorkload.NoPodReason}
	case node.Pod == nil:
		return Verdict{Down, ReasonPodMissing, cmp.Or(nodeWorkload.NoPodReason, "the follower has no pod")}
	case node.Divergence != "":
		return Verdict{Down, ReasonDiverged, node.Divergence}
	case reason != "":
		return Verdict{stateIfFaulty, reason, message}
	case synced:
		return Verdict{Healthy, ReasonFollowing, ""}
	}
	reason, message := c.whyNotSigning(node)
	return Verdict{Down, reason, message}
}

// FollowerEndpoints returns the RPC endpoints of a network's followers.
func FollowerEndpoints(vnet *v1alpha1.ValidatorNetwork) (all []chain.Endpoint) {
	for _, ordinal := range roster.FollowersOf(vnet) {
		all = append(all, Endpoint(vnet, ordinal))
	}
	return all
}
