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

// This file handles the restart of a follower: a sentry, RPC node or seed, which does not sign. A follower's dependents
// are the validators that reach the chain only through that follower. They miss blocks while it is down.

// checkFollowerJailRisk returns an error if a follower's restart could get one of its dependents jailed. It stores
// the dependents in the transition, with the earliest height at which any of them would be jailed.
func (g *Gate) checkFollowerJailRisk(ctx context.Context, observed *census.Census, follower census.Validator, restart *v1alpha1.Transition) error {
	outage := max(g.RestartTime(), plan.MinRestartDowntime(g.session.Network, follower.Pod))
	if transition.CanRollBack(restart) {
		outage *= 2 // allow for the restart and its rollback
	}
	blocksUntilJail, err := g.dependentsJailBudget(ctx, observed, follower, outage)
	restart.Dependents = g.session.Layout.Names(plan.ValidatorsDependingOn(observed, follower))
	if err != nil || blocksUntilJail < 0 {
		return err
	}
	restart.JailHeight = observed.Height + blocksUntilJail
	return nil
}

// unmetForFollower describes what a restarted and synced follower still has to do before its restart counts as
// verified; empty if nothing is left. The follower must execute new blocks, and relay the votes of its dependents. A
// dependent whose own node is down is ignored.
func (vf *Verifier) unmetForFollower(observed *census.Census, follower *census.Validator, sinceHeight int64) string {
	if executed := max(0, follower.Node.Height-sinceHeight); executed < int64(vf.RequiredBlocks) {
		return fmt.Sprintf("to execute %d new blocks (%d so far)", vf.RequiredBlocks, executed)
	}
	for _, name := range cmp.Or(network.TransitionOf(vf.session.Network, follower.Ordinal), &v1alpha1.Transition{}).Dependents {
		ordinal, known := observed.NodeStates.Layout.Ordinal(name)
		dependent := observed.Get(ordinal)
		inSet := known && dependent != nil && dependent.SetEntry != nil
		runs := inSet && dependent.Pod != nil && dependent.NodeErr == nil
		if runs && observed.SigningStreakAbove(dependent.Identity.Address, sinceHeight) == 0 {
			return "to relay the votes of " + name
		}
	}
	return ""
}
