package gate

import (
	"cmp"
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file handles the restart of a follower: a sentry, RPC node or seed, which does not sign. Its dependents are
// the validators that reach the chain only through it.

// checkSentry is CheckJailRisk for a follower. It stores the follower's dependents in t, with the earliest height at
// which any of them would be jailed.
func (g *Gate) checkSentry(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	outage := max(g.RestartTime(), plan.LeastOutage(g.s.Network, v.Pod))
	if transition.Revertible(t) {
		outage *= 2
	}
	blocks, err := g.dependentsBudget(ctx, c, v, outage)
	t.Dependents = g.s.Order.Names(plan.Dependents(c, v))
	if err != nil || blocks < 0 {
		return err
	}
	t.JailHeight = c.Height + blocks
	return nil
}

// missingOfFollower is Missing for a synced follower. The follower must execute new blocks, and relay the votes of
// its dependents. A dependent whose own node is down is ignored.
func (p *Proof) missingOfFollower(c *census.Census, v *census.Validator, since int64) string {
	if executed := max(0, v.Node.Height-since); executed < int64(p.Blocks) {
		return fmt.Sprintf("to execute %d new blocks (%d so far)", p.Blocks, executed)
	}
	for _, name := range cmp.Or(network.Transition(p.session.Network, v.Ordinal), &v1alpha1.Transition{}).Dependents {
		o, known := c.Units.Order.Ordinal(name)
		dependent := c.Get(o)
		inSet := known && dependent != nil && dependent.Member != nil
		runs := inSet && dependent.Pod != nil && dependent.NodeErr == nil
		if runs && c.SignedSince(dependent.Identity.Address, since) == 0 {
			return "to relay the votes of " + name
		}
	}
	return ""
}
