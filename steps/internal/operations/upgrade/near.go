package upgrade

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// Near is how long before the height a waiting run takes the lock.
const Near = 10 * time.Minute

// Away estimates the time until the chain reaches a height. It returns 0 if the chain has reached it, or if head is
// 0 because no node responds.
func Away(height, head int64, interval time.Duration) time.Duration {
	if head == 0 {
		return 0
	}
	return time.Duration(max(0, height-head)) * interval
}

// RefuseNear refuses a change shortly before an upgrade that Rollcall must deploy, because the run could still hold
// the lock at the height. It returns the chain's next upgrade. c is a snapshot of the pods, the nodes and the chain.
func RefuseNear(ctx context.Context, s *step.Session, c *census.Census) (chain.Upgrade, error) {
	a, ok := Upgrader(s)
	sources := s.Sources(c)
	if !ok || len(rollout.FutureUpgrades(s.Network)) == 0 || len(sources) == 0 {
		return chain.Upgrade{}, nil
	}
	u, err := a.PlannedUpgradeAt(ctx, sources[0].Endpoint)
	haltHeight := haltHeightOf(s, u.Name)
	switch {
	case errors.Is(err, chain.ErrNoUpgrades):
		return u, nil
	case err != nil:
		return u, err
	case haltHeight > 0 && plan.PendingHaltHeight(s.Network, c, s.Wanted).Abandoned == haltHeight: // it will not take place
		return u, nil
	case haltHeight > 0 && restartsIgnoring(s, c):
		return u, nil
	case len(roster.WithoutFollowers(c.Observers())) == 0 && mayRepair(s, c):
		return u, nil
	case network.UpgradeEntry(s.Network, u.Name) == nil || Away(u.Height, c.Height, c.Interval) > Near:
		return u, nil
	}
	if c.Halted() && haltHeight > 0 { // that upgrade may be unable to end the halt
		if _, err := AdmitHaltHeight(ctx, s, c); err != nil {
			return u, err
		}
	}
	return u, refuseDue(s, c, u)
}

// restartsIgnoring reports whether a run restarts only nodes that ignore their halt height. The upgrade needs those
// restarts.
func restartsIgnoring(s *step.Session, c *census.Census) bool {
	return !c.Halted() && len(s.Common.Names) > 0 && !slices.ContainsFunc(s.Common.Names, func(name string) bool {
		o, _ := s.Order.Ordinal(name) // Session.Choose has checked the name
		return c.HaltIgnored[o] == ""
	})
}

// refuseDue returns the refusal for an upgrade that is near. It returns nil if the chain has halted below the
// height, and needs a repair to reach it.
func refuseDue(s *step.Session, c *census.Census, u chain.Upgrade) error {
	due := fault.New(fault.Refused, "upgrade %q is due at height %d, and the chain is at height %d", u.Name, u.Height, c.Height)
	switch {
	case !c.Halted() || c.Height >= u.Height:
		return due.Hint("%s after the upgrade; follow it with: %s", remedy.Again, remedy.Upgrade())
	case mayRepair(s, c):
		return nil
	}
	return due.Hint("the chain has halted before the upgrade; find the cause with: %s", remedy.Doctor())
}

// mayRepair reports whether a run may restart a node that cannot reach an upgrade's height otherwise. A failed
// follower (a node without a validator) counts only if the run names it, because the validators may not depend on
// it.
func mayRepair(s *step.Session, c *census.Census) bool {
	broken := func(v census.Validator) bool {
		return c.Stuck(v) || v.Divergence != "" ||
			v.Pod != nil && workload.Trouble(v.Pod) != ""
	}
	named := func(v census.Validator) bool {
		return broken(v) && slices.Contains(s.Common.Names, s.Order.Name(v.Ordinal))
	}
	return slices.ContainsFunc(c.Validators, broken) || slices.ContainsFunc(c.Followers(), named)
}

// AdmitKeyRestart checks that a validator's pod can be restarted with the key in its Secret, in time
// for the chain's next upgrade.
func AdmitKeyRestart(ctx context.Context, s *step.Session, c *census.Census, ordinal int) error {
	planned, err := RefuseNear(ctx, s, c)
	if err != nil {
		return err
	}
	// A node with an obsolete halt height would stop while this validator is down, and removing the setting needs
	// the lock.
	if h := plan.PendingHaltHeight(s.Network, c, s.Wanted); h.Removes() {
		for _, o := range h.Pods.Without(roster.Ordinals{ordinal}) {
			height := workload.HaltHeight(workload.NodeContainer(c.Units.Each[o].Pod))
			if height > c.Height && Away(height, c.Height, c.Interval) <= Near {
				return fault.New(fault.Refused, "%s would stop at halt height %d, at which no upgrade takes place", c.Title(o), height).
					Hint("%s once reconcile has removed the setting, or remove it now: %s", remedy.CommandAgain, remedy.Roll())
			}
		}
	}
	return gate.RefuseKeyRestart(ctx, s, c, ordinal, planned)
}
