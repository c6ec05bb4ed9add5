package drift

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// FollowerDown is the kind for a follower (a managed node without a stake) that does not follow the chain, or is
// wrongly listed as a follower.
const FollowerDown diag.Reason = v1alpha1.ReasonFollowerDown

// reportFollowers reports the followers that need a user. They block no repair.
func (f *finder) reportFollowers() {
	for _, follower := range f.observed.Followers() {
		finding := f.observed.Finding(f.vnet, follower)
		observation := "does not follow the chain: " + finding.Message
		switch misconfiguration, _ := f.observed.FollowerMisconfiguration(follower); {
		case misconfiguration != "":
			f.addForUser(FollowerDown, finding.Subject(), "is no follower of this chain: "+finding.Message, finding)
		case finding.Severity != diag.Failed:
		case f.followerWaitReason(follower) != "":
			f.add(FollowerDown, finding.Subject(), observation, remedy.Text(f.followerWaitReason(follower)))
		default:
			f.addForUser(FollowerDown, finding.Subject(), observation, finding)
		}
	}
}

// followerWaitReason returns why a follower that is down needs no user yet; otherwise it is empty.
func (f *finder) followerWaitReason(follower census.Validator) string {
	switch pending := network.TransitionOf(f.vnet, follower.Ordinal); {
	case pending != nil:
		return "none: its " + transition.TraitsOf(pending).Noun + " is unfinished"
	case f.isUnreadable(follower.Ordinal):
		return "deferred while " + f.observed.NodeStates.ByOrdinal[follower.Ordinal].NoPodReason
	case follower.Node != nil && follower.Node.CatchingUp &&
		follower.Node.Peers > 0 && follower.Divergence == "":
		return "none: its node is catching up"
	}
	return ""
}

// nextToRoll returns the nodes that the next rolling restart would update: the validators if any of them lacks its
// current pod template, and otherwise the healthy followers.
func (f *finder) nextToRoll() roster.Ordinals {
	if validators := plan.NodesToUpdate(f.vnet, f.observed, f.desired); slices.ContainsFunc(validators,
		func(ordinal int) bool { return f.observed.NodeStates.ByOrdinal[ordinal].IsOutdated }) {
		return validators
	}
	return slices.DeleteFunc(plan.RunningFollowers(f.observed.NodeStates),
		func(ordinal int) bool { return f.observed.Health(*f.observed.Get(ordinal)).State != census.Healthy })
}
