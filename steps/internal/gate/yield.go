package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file ends the waits that would keep the lock from an upgrade.

// UpgradeWaits reports whether the chain is halted and an upgrade may need the lock to resume it.
func (g *Gate) UpgradeWaits(ctx context.Context, pulse *step.Pulse) bool {
	if !pulse.HaltSuspected() {
		return false
	}
	n, err := g.s.Store.Get(ctx)
	return err == nil && len(plan.FutureUpgrades(n)) > 0
}

// Overtaken returns an error if the external validators have applied an entry of spec.upgrades
// during a validator's transition, and its node has stopped since. Only the upgrade can restart
// that node, and it needs the lock.
func (g *Gate) Overtaken(ctx context.Context, c *census.Census, ordinal int) error {
	history, ok := g.s.Adapter.(chain.UpgradeHistory)
	sources, v := g.s.Sources(c), c.Get(ordinal)
	// A template on trial may itself be why the node fails, and is rolled back first.
	if !ok || v == nil || Revertible(g.Pending(ordinal)) || len(sources) == 0 || sources[0].Witness == 0 || control.Disabled("yield-to-upgrade") {
		return nil
	}
	n, err := g.s.Store.Get(ctx)
	if err != nil {
		return nil //nolint:nilerr // the next poll checks again
	}
	for _, u := range plan.FutureUpgrades(n) {
		at, err := history.AppliedUpgrade(ctx, sources[0].Endpoint, u.Name)
		stopped := v.Node != nil && v.Node.Height == at || v.Node == nil && v.Pod != nil && workload.CrashLooping(v.Pod)
		if err == nil && at > 0 && at >= g.Pending(ordinal).Height && stopped {
			return fault.New(fault.TimedOut, "%w: the chain has applied upgrade %q at height %d, and %s lacks its binary", ErrInconclusive, u.Name, at, c.Title(ordinal)).
				Hint("reconcile deploys the upgrade, or run: kubectl rollcall upgrade")
		}
	}
	return nil
}
