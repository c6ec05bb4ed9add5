package drift

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// FollowerDown is the kind for a follower (a managed node without a stake) that does not follow the chain, or is
// wrongly listed as a follower.
const FollowerDown Kind = v1alpha1.ReasonFollowerDown

// reportFollowers reports the followers that need a user. They block no repair.
func (f *finder) followers() {
	for _, follower := range f.c.Followers() {
		finding := f.c.Finding(f.n, follower)
		observation := "does not follow the chain: " + finding.Message
		switch misfit, _ := f.c.Misfit(follower); {
		case misfit != "":
			f.report(FollowerDown, finding.Node, "is no follower of this chain: "+finding.Message, finding)
		case finding.State != census.Down:
		case f.followerWaits(follower) != "":
			f.add(FollowerDown, finding.Node, observation, remedy.Text(f.followerWaits(follower)))
		default:
			f.report(FollowerDown, finding.Node, observation, finding)
		}
	}
}

// followerWaitReason returns why a follower that is down needs no user yet; otherwise it is empty.
func (f *finder) followerWaits(follower census.Validator) string {
	switch pending := network.Transition(f.n, follower.Ordinal); {
	case pending != nil:
		return "none: its " + transition.Of(pending).Noun + " is unfinished"
	case f.unknown(follower.Ordinal):
		return "deferred while " + f.c.Units.Each[follower.Ordinal].Lacks
	case follower.Node != nil && follower.Node.CatchingUp &&
		follower.Node.Peers > 0 && follower.Divergence == "":
		return "none: its node is catching up"
	}
	return ""
}

// nextToRoll returns the nodes whose pending pod templates are deployed next: the validators if any of them is
// outdated, and otherwise the healthy followers.
func (f *finder) nextToRoll() roster.Ordinals {
	if validators := plan.Covered(f.n, f.c, f.wanted); slices.ContainsFunc(validators,
		func(ordinal int) bool { return f.c.Units.Each[ordinal].Old }) {
		return validators
	}
	return slices.DeleteFunc(plan.RunningFollowers(f.c.Units),
		func(ordinal int) bool { return f.c.Health(*f.c.Get(ordinal)).State != census.Healthy })
}
