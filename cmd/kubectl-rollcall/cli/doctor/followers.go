package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const checkFollowers = "followers"

// followers reports the entries of spec.workload.followers. A failed follower is a warning, because it
// holds up no validator.
func (x *examination) followers(c *census.Census) {
	before := len(x.checks)
	for _, v := range c.Followers() {
		f, result := c.Finding(x.n, v), Warning
		switch {
		case f.State == census.Healthy:
			continue
		case f.Reason == census.ReasonHasStake:
			result = Failed
		case f.Reason == census.ReasonClusterUnknown:
			result = Unknown
		}
		x.add(checkFollowers, result, x.fix(f), "%s: %s", f.Node, f.Message)
	}
	if count := len(c.Followers()); count > 0 && len(x.checks) == before {
		x.note(checkFollowers, OK, "the chain is followed by %s", plan.Count(count, "follower"))
	}
}

// leftBehind reports the nodes that an upgrade would not reach.
func (x *examination) leftBehind(ctx context.Context) {
	const check = "other nodes"
	if x.units == nil {
		return
	}
	for _, o := range x.order.Followers() {
		if x.units.Each[o].Pod != nil && (!x.order.Editable(o) || plan.OtherImage(x.units, o, "")) {
			x.add(check, Warning, remedy.New("for the change that it needs, run: %s", x.plugin(remedy.AdoptDryRun())), "an upgrade leaves %s behind",
				x.order.Title(o))
		}
	}
	// The check of the pods reports a cluster that cannot be read.
	if pods, _ := workload.UnmanagedPods(ctx, x.d.Clients, x.units); len(pods) > 0 {
		x.add(check, Warning, remedy.New("if they are nodes of this chain: %s", x.plugin(remedy.Adopt())),
			"an upgrade leaves these pods with the validators' image behind: %s", strings.Join(pods, ", "))
	}
}

// onlyFollowers reports whether all of the named nodes are followers.
func (x *examination) onlyFollowers(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		o, _ := x.order.Ordinal(name)
		return !roster.IsFollower(o)
	})
}
