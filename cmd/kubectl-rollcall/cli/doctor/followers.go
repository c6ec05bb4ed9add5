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

const followersCheck = "followers"

// checkFollowers reports on spec.workload.followers: the sentries, RPC nodes and seeds. A failed follower is only a
// warning, because it has no voting power.
func (x *examination) checkFollowers(c *census.Census) {
	before := len(x.checks)
	for _, v := range c.Followers() {
		f, result := c.Finding(x.network, v), Warning
		switch {
		case f.State == census.Healthy:
			continue
		case f.Reason == census.ReasonHasStake:
			result = Failed
		case f.Reason == census.ReasonClusterUnknown:
			result = Unknown
		}
		x.add(followersCheck, result, x.fix(f), "%s: %s", f.Node, f.Message)
	}
	if count := len(c.Followers()); count > 0 && len(x.checks) == before {
		x.note(followersCheck, OK, "the chain is followed by %s", plan.Count(count, "follower"))
	}
}

// checkUpgradeCoverage reports the nodes whose image an upgrade would not change.
func (x *examination) checkUpgradeCoverage(ctx context.Context) {
	const check = "other nodes"
	if x.units == nil {
		return
	}
	for _, o := range x.order.Followers() {
		if x.units.Each[o].Pod != nil && (!x.order.Editable(o) || plan.OtherImage(x.units, o, "")) {
			x.add(check, Warning, remedy.New("for the change that it needs, run: %s", x.plugin(remedy.AdoptDryRun())),
				"an upgrade leaves %s behind",
				x.order.Title(o))
		}
	}
	// The check of the pods reports a cluster that cannot be read.
	if pods, _ := workload.UnmanagedPods(ctx, x.session.Clients, x.units); len(pods) > 0 {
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
