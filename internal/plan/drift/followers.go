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

// followers reports the followers that need a user. They block no repair.
func (f *finder) followers() {
	for _, v := range f.c.Followers() {
		h := f.c.Finding(f.n, v)
		found := "does not follow the chain: " + h.Message
		switch misfit, _ := f.c.Misfit(v); {
		case misfit != "":
			f.report(FollowerDown, h.Node, "is no follower of this chain: "+h.Message, h)
		case h.State != census.Down:
		case f.followerWaits(v) != "":
			f.add(FollowerDown, h.Node, found, remedy.Text(f.followerWaits(v)))
		default:
			f.report(FollowerDown, h.Node, found, h)
		}
	}
}

// followerWaits returns why a follower that is down needs no user yet; otherwise it is empty.
func (f *finder) followerWaits(v census.Validator) string {
	switch t := network.Transition(f.n, v.Ordinal); {
	case t != nil:
		return "none: its " + transition.Of(t).Noun + " is unfinished"
	case f.unknown(v.Ordinal):
		return "deferred while " + f.c.Units.Each[v.Ordinal].Lacks
	case v.Node != nil && v.Node.CatchingUp &&
		v.Node.Peers > 0 && v.Divergence == "":
		return "none: its node is catching up"
	}
	return ""
}

// nextToRoll returns the nodes whose pending pod templates are deployed next: the validators if any is outdated,
// and otherwise the healthy followers.
func (f *finder) nextToRoll() roster.Ordinals {
	if covered := plan.Covered(f.n, f.c, f.wanted); slices.ContainsFunc(covered, func(o int) bool { return f.c.Units.Each[o].Old }) {
		return covered
	}
	return slices.DeleteFunc(plan.RunningFollowers(f.c.Units), func(o int) bool { return f.c.Health(*f.c.Get(o)).State != census.Healthy })
}
