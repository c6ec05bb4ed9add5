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

// This file has the jail deadline and the proof of a follower.

// checkSentry is CheckJailRisk for a follower. Its transition gets the validators behind it, and their earliest deadline.
func (g *Gate) checkSentry(ctx context.Context, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	outage := max(g.RestartTime(), plan.LeastOutage(g.s.Network, v.Pod))
	if transition.Revertible(t) {
		outage *= 2
	}
	blocks, err := g.dependentsBudget(ctx, c, v, outage)
	if t.Dependents = g.s.Order.Names(plan.Dependents(c, v)); err != nil || blocks < 0 {
		return err
	}
	t.JailHeight = c.Height + blocks
	return nil
}

// missingOfFollower is Missing for a synced follower. It must execute new blocks, and relay the votes of the
// validators behind it. A validator whose own node is down shows nothing about that.
func (p *Proof) missingOfFollower(c *census.Census, v *census.Validator, since int64) string {
	if executed := max(0, v.Node.Height-since); executed < int64(p.Blocks) {
		return fmt.Sprintf("to execute %d new blocks (%d so far)", p.Blocks, executed)
	}
	for _, name := range cmp.Or(network.Transition(p.session.Network, v.Ordinal), &v1alpha1.Transition{}).Dependents {
		o, known := c.Units.Order.Ordinal(name)
		if behind := c.Get(o); known && behind != nil && behind.Member != nil && behind.Pod != nil && behind.NodeErr == nil &&
			c.SignedSince(behind.Identity.Address, since) == 0 {
			return "to relay the votes of " + name
		}
	}
	return ""
}
