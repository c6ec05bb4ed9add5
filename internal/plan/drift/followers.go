package drift

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// FollowerDown is the difference of a follower that does not follow the chain, or is no follower.
const FollowerDown Kind = "FollowerDown"

// followers reports the followers that need a user. They block no repair.
func (f *finder) followers() {
	for _, v := range f.c.Followers() {
		h, name := f.c.Health(v), f.order.Name(v.Ordinal)
		switch misfit, _ := f.c.Misfit(v); {
		case misfit != "":
			f.add(FollowerDown, name, "is no follower of this chain: "+h.Message, remedy.New("not repaired: %s", plan.MisfitAdvice(f.n)))
		case h.State != census.Down:
		case v.Pod == nil:
			f.add(FollowerDown, name, "is not running: "+h.Message, remedy.New("not repaired: start it, or remove it from spec.workload.followers: %s", edit.Network(f.n)))
		default:
			f.add(FollowerDown, name, "does not follow the chain: "+h.Message, remedy.New("not repaired: check the log (%s); if the data is damaged, run %s",
				remedy.Kubectl("logs %s", v.Pod.Name).InCluster(f.order.Cluster(v.Ordinal)), remedy.Resync(name)))
		}
	}
}

// rolled returns the nodes whose pending templates come next: the validators', or else those of the working followers.
func (f *finder) rolled() roster.Ordinals {
	if covered := plan.Covered(f.n, f.c, f.wanted); slices.ContainsFunc(covered, func(o int) bool { return f.c.Units.Each[o].Old }) {
		return covered
	}
	return slices.DeleteFunc(plan.RunningFollowers(f.c.Units), func(o int) bool { return f.c.Health(*f.c.Get(o)).State != census.Healthy })
}
