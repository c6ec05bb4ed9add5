package plan

import (
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/awaitheight"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/upgrade"
)

// planUpgrade plans an upgrade. Under the lock it makes sure that spec.upgrades has its entry.
func planUpgrade(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if s.Held == nil {
		p, err := awaitheight.Plan(ctx, s, cfg.Target)
		if err != nil {
			return step.Result{}, err
		}
		return show(s, p)
	}
	p, err := awaitheight.Planned(ctx, s, cfg.Target)
	if err != nil {
		return step.Result{}, err
	}
	if u := p.Rolling.Upgrade; u.Name != "" && network.UpgradeEntry(s.Network, u.Name) == nil && network.UpgradeRecord(s.Network, u.Name) == nil {
		if s.Network, err = s.Store.SetUpgradeEntry(ctx, v1alpha1.UpgradeSpec{Name: u.Name, Image: u.Requested}); err != nil {
			return step.Result{}, err
		}
	}
	// At the height nothing can be proven any more, and the upgrade replaces the pods anyway.
	if p.Height != p.Rolling.Upgrade.Height {
		if _, err := transition.FinishPending(ctx, s, cfg.Patience); err != nil {
			return step.Result{}, err
		}
	}
	if entry := network.UpgradeEntry(s.Network, p.Rolling.Upgrade.Name); entry != nil && network.UpgradeRecord(s.Network, entry.Name) == nil {
		if err := transition.NewGate(s, cfg.Patience).RevertFailedTrials(ctx, *entry); err != nil {
			return step.Result{}, err
		}
	}
	return accept(ctx, s, p)
}

// refuseNearUpgrade refuses a change shortly before an upgrade that Rollcall must
// carry out: the run could still hold the lock at the height. It returns the chain's next upgrade.
func refuseNearUpgrade(ctx context.Context, s *step.Session, c *census.Census) (chain.Upgrade, error) {
	a, ok := upgrade.Upgrader(s)
	sources := s.Sources(c)
	if !ok || len(plan.FutureUpgrades(s.Network)) == 0 || len(sources) == 0 {
		return chain.Upgrade{}, nil
	}
	u, err := a.PlannedUpgradeAt(ctx, sources[0].Endpoint)
	// Such a node needs a restart to reach the height at all.
	broken := func(v census.Validator) bool { return c.Stuck(v) || v.Pod != nil && workload.Trouble(v.Pod) != "" }
	switch {
	case errors.Is(err, chain.ErrNoUpgrades):
		return u, nil
	case err == nil && u.Height > 0 && plan.PendingHaltHeight(s.Network, c, s.Wanted).Abandoned == u.Height: // it will not take place
		return u, nil
	case err == nil && sources[0].Witness > 0 && slices.ContainsFunc(c.Validators, broken):
		return u, nil
	case err != nil || network.UpgradeEntry(s.Network, u.Name) == nil || upgrade.Away(u.Height, c.Height, c.Interval) > upgrade.Near:
		return u, err
	}
	return u, fault.New(fault.Refused, "upgrade %q is due at height %d, and the chain is at height %d", u.Name, u.Height, c.Height).
		Hint("run again after the upgrade; follow it with: kubectl rollcall upgrade")
}

// refuseKeyRestart checks that a validator's pod can be restarted with the key in its Secret and
// nothing else changed.
func refuseKeyRestart(ctx context.Context, s *step.Session, c *census.Census, ordinal int) error {
	planned, err := refuseNearUpgrade(ctx, s, c)
	if unit := c.Units.Each[ordinal]; err == nil && unit.Pod != nil {
		err = plan.RefuseRevision(s.Network, c.Units, ordinal, unit.Revision, planned)
		if err == nil {
			err = transition.RefuseNoReturn(ctx, s, c.Units, ordinal, unit.Revision)
		}
	}
	if err != nil || control.Disabled("stale-key") {
		return err
	}
	return s.RefuseStaleKey(ctx, ordinal)
}
