package drift

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// FollowerDown is the difference of a follower that does not follow the chain, or is no follower.
const FollowerDown Kind = v1alpha1.ReasonFollowerDown

// followers reports the followers that need a user. They block no repair.
func (f *finder) followers() {
	for _, v := range f.c.Followers() {
		h, name := f.c.Health(v), f.order.Name(v.Ordinal)
		switch misfit, _ := f.c.Misfit(v); {
		case misfit != "":
			f.add(FollowerDown, name, "is no follower of this chain: "+h.Message, remedy.New("not repaired: %s", plan.MisfitAdvice(f.n)))
		case h.State == census.Down:
			f.add(FollowerDown, name, "does not follow the chain: "+h.Message, f.followerAnswer(v))
		}
	}
}

// followerAnswer is the answer for a follower that is down.
func (f *finder) followerAnswer(v census.Validator) remedy.Advice {
	cluster := f.order.Cluster(v.Ordinal)
	switch t := network.Transition(f.n, v.Ordinal); {
	case t != nil:
		return remedy.Text("none: its " + transition.Of(t).Noun + " is unfinished")
	case f.unknown(v.Ordinal):
		return remedy.Text("deferred while " + f.c.Units.Each[v.Ordinal].Lacks)
	case v.Pod == nil:
		return remedy.New("not repaired: start it, or remove it from spec.workload.followers: %s", edit.Network(f.n))
	case v.Node != nil && v.Node.CatchingUp && v.Node.Peers > 0 && v.Divergence == "":
		return remedy.Text("none: its node is catching up")
	case v.Pod.Status.Phase == corev1.PodPending:
		return remedy.New("not repaired: find the cause with %s", remedy.Kubectl("describe pod %s", v.Pod.Name).InCluster(cluster))
	}
	return remedy.New("not repaired: check the log (%s); if the data is damaged, run %s", remedy.Kubectl("logs %s", v.Pod.Name).InCluster(cluster), remedy.Resync(f.order.Name(v.Ordinal)))
}

// rolled returns the nodes whose pending templates come next: the validators', or else those of the working followers.
func (f *finder) rolled() roster.Ordinals {
	if covered := plan.Covered(f.n, f.c, f.wanted); slices.ContainsFunc(covered, func(o int) bool { return f.c.Units.Each[o].Old }) {
		return covered
	}
	return slices.DeleteFunc(plan.RunningFollowers(f.c.Units), func(o int) bool { return f.c.Health(*f.c.Get(o)).State != census.Healthy })
}
