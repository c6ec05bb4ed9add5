package transition

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// This file handles transitions on a chain that continues while all of the network's nodes are down.

// blindTrial is how long a failing pod template and its rollback take when only the pod's status
// shows the failure.
const blindTrial = 3 * time.Minute

// refuseBlindTrial refuses a new template for a validator that may miss only a few blocks, if no
// other node would report the height at which the rollback is due.
func refuseBlindTrial(c *census.Census, ordinal int, t *v1alpha1.Transition, mayMiss int64) error {
	if !revertible(t) || len(c.Others) == 0 || c.Interval <= 0 || time.Duration(mayMiss)*c.Interval >= blindTrial || control.Disabled("blind-trial") {
		return nil
	}
	return c.RefuseUnobserved(ordinal, "a failing pod template is rolled back before "+c.Title(ordinal)+" is jailed, after "+census.Blocks(int(mayMiss), c.Interval))
}

// overtaken returns an error if the external validators have applied an entry of spec.upgrades
// during a validator's transition, and its node has stopped since. Only the upgrade can restart
// that node, and it needs the lock.
func (g *Gate) overtaken(ctx context.Context, c *census.Census, ordinal int) error {
	history, ok := g.s.Adapter.(chain.UpgradeHistory)
	sources, v := g.s.Sources(c), c.Get(ordinal)
	// A template on trial may itself be why the node fails, and is rolled back first.
	if !ok || v == nil || revertible(g.pending(ordinal)) || len(sources) == 0 || sources[0].Witness == 0 || control.Disabled("yield-to-upgrade") {
		return nil
	}
	n, err := g.s.Store.Get(ctx)
	if err != nil {
		return nil //nolint:nilerr // the next poll checks again
	}
	for _, u := range plan.FutureUpgrades(n) {
		at, err := history.AppliedUpgrade(ctx, sources[0].Endpoint, u.Name)
		stopped := v.Node != nil && v.Node.Height == at || v.Node == nil && v.Pod != nil && workload.CrashLooping(v.Pod)
		if err == nil && at > 0 && at >= g.pending(ordinal).Height && stopped {
			return fault.New(fault.TimedOut, "%w: the chain has applied upgrade %q at height %d, and %s lacks its binary", errInconclusive, u.Name, at, c.Title(ordinal)).
				Hint("reconcile deploys the upgrade, or run: kubectl rollcall upgrade")
		}
	}
	return nil
}
