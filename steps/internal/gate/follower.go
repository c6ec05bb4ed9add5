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
// the validators that reach the chain only through it, and that miss blocks while it is down. A transition is the
// record of the restart in the ValidatorNetwork's status, and a census is the observed state of the pods and the
// chain.

// checkFollowerJailRisk returns an error if a follower's restart could get one of its dependents jailed. It stores
// the dependents in the transition, with the earliest height at which any of them would be jailed.
func (g *Gate) checkSentry(ctx context.Context, observed *census.Census, node census.Validator, restart *v1alpha1.Transition) error {
	outage := max(g.RestartTime(), plan.LeastOutage(g.s.Network, node.Pod))
	if transition.Revertible(restart) {
		outage *= 2 // allow for the restart and its rollback
	}
	blocks, err := g.dependentsBudget(ctx, observed, node, outage)
	restart.Dependents = g.s.Order.Names(plan.Dependents(observed, node))
	if err != nil || blocks < 0 {
		return err
	}
	restart.JailHeight = observed.Height + blocks
	return nil
}

// unmetForFollower describes what a restarted and synced follower still has to do; empty if nothing is left. The
// follower must execute new blocks, and relay the votes of its dependents. A dependent whose own node is down is
// ignored.
func (vf *Proof) missingOfFollower(observed *census.Census, node *census.Validator, sinceHeight int64) string {
	if executed := max(0, node.Node.Height-sinceHeight); executed < int64(vf.Blocks) {
		return fmt.Sprintf("to execute %d new blocks (%d so far)", vf.Blocks, executed)
	}
	for _, name := range cmp.Or(network.Transition(vf.session.Network, node.Ordinal), &v1alpha1.Transition{}).Dependents {
		o, known := observed.Units.Order.Ordinal(name)
		dependent := observed.Get(o)
		inSet := known && dependent != nil && dependent.Member != nil
		runs := inSet && dependent.Pod != nil && dependent.NodeErr == nil
		if runs && observed.SignedSince(dependent.Identity.Address, sinceHeight) == 0 {
			return "to relay the votes of " + name
		}
	}
	return ""
}
