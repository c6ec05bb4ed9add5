package census

import (
	"cmp"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// followerTimeout is the request timeout for a follower: a managed node without a stake, such as a sentry or an
// RPC node. It is short, so that an overloaded follower does not delay the data on the validators.
const followerTimeout = 2 * time.Second

func timeoutOf(ordinal int) time.Duration {
	if roster.IsFollower(ordinal) {
		return followerTimeout
	}
	return nodeTimeout
}

// The health reasons that apply only to followers.
const (
	ReasonFollowing  Reason = "Following"
	ReasonOtherChain Reason = "OtherChain"
	ReasonHasStake   Reason = "HasStake"
)

// Follower reports whether a node is a follower. Its Identity, Member and Record are then empty.
func (v Validator) Follower() bool { return roster.IsFollower(v.Ordinal) }

// Followers returns the nodes of spec.workload.followers.
func (c *Census) Followers() []Validator {
	return slices.DeleteFunc(slices.Clone(c.Further), func(v Validator) bool { return !v.Follower() })
}

// OfValidators returns all nodes except the followers.
func (c *Census) OfValidators() []Validator {
	return slices.Concat(c.Validators, slices.DeleteFunc(slices.Clone(c.Further), Validator.Follower))
}

// Misfit returns why a node is wrongly listed as a follower: it serves another chain, or runs a validator's key.
// The reason is empty otherwise.
func (c *Census) Misfit(v Validator) (Reason, string) {
	switch {
	case !v.Follower():
	case fault.Is(v.NodeErr, fault.Config):
		return ReasonOtherChain, "its RPC endpoint does not serve this chain: " + v.NodeErr.Error()
	case v.Node != nil && v.Node.Address != "":
		if _, member := c.Set.Find(v.Node.Address); member {
			return ReasonHasStake, "its node runs with key " + v.Node.Address + ", which is in the consensus set"
		}
	}
	return "", ""
}

// followerHealth returns the health of a follower. A follower that lacks the chain's latest blocks is Down.
func (c *Census) followerHealth(v Validator) Verdict {
	unit := c.Units.Each[v.Ordinal]
	synced, _ := c.Synced(&v)
	state := Down
	if synced {
		state = Degraded
	}
	if reason, message := c.Misfit(v); reason != "" {
		return Verdict{state, reason, message}
	}
	switch reason, message := PodProblem(v.Pod, c.Taken); {
	case unit.Unknown != nil:
		return Verdict{Down, ReasonClusterUnknown, "the pod is unknown, because " + unit.Lacks}
	case v.Pod == nil:
		return Verdict{Down, ReasonPodMissing, cmp.Or(unit.Lacks, "the follower has no pod")}
	case v.Divergence != "":
		return Verdict{Down, ReasonDiverged, v.Divergence}
	case reason != "":
		return Verdict{state, reason, message}
	case synced:
		return Verdict{Healthy, ReasonFollowing, ""}
	}
	reason, message := c.silence(v)
	return Verdict{Down, reason, message}
}

// FollowerEndpoints returns the RPC endpoints of a network's followers.
func FollowerEndpoints(n *v1alpha1.ValidatorNetwork) (all []chain.Endpoint) {
	for _, o := range roster.FollowersOf(n) {
		all = append(all, Endpoint(n, o))
	}
	return all
}
