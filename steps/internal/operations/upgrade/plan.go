package upgrade

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Plan plans an upgrade. Under the lock it makes sure that spec.upgrades has its entry.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, t Target) (step.Result, error) {
	if s.Held == nil {
		return dryRun(ctx, s, restart.New(s, opts.Patience), t)
	}
	p, err := AdmittedDraft(ctx, s, t)
	if err != nil {
		return step.Result{}, err
	}
	u := p.Rolling.Upgrade
	if u.Name != "" && network.UpgradeEntry(s.Network, u.Name) == nil && network.UpgradeRecord(s.Network, u.Name) == nil {
		if s.Network, err = s.Store.SetUpgradeEntry(ctx, v1alpha1.UpgradeSpec{Name: u.Name, Image: u.Requested}); err != nil {
			return step.Result{}, err
		}
	}
	// Finish the pending work of earlier runs, except at the height: no new block could verify it, and the upgrade
	// replaces the pods anyway.
	if p.Height != p.Rolling.Upgrade.Height {
		if _, err := opts.Finishers.Finish(ctx, s, opts.Patience); err != nil {
			return step.Result{}, err
		}
	}
	entry := network.UpgradeEntry(s.Network, p.Rolling.Upgrade.Name)
	if entry != nil && network.UpgradeRecord(s.Network, entry.Name) == nil {
		if err := revertFailedTrials(ctx, s, restart.New(s, opts.Patience), *entry); err != nil {
			return step.Result{}, err
		}
	}
	return planning.Accept(ctx, s, p)
}

// dryRun prints the plan, unless the run would refuse it before its first restart.
func dryRun(ctx context.Context, s *step.Session, g *restart.Runner, t Target) (step.Result, error) {
	if t.Propose != "" {
		b, err := draftBallot(ctx, s, t, 0)
		if err != nil {
			return step.Result{}, err
		}
		if b.plan != nil {
			return planning.Show(s, b.plan)
		}
	}
	p, err := Draft(ctx, s, t)
	if err == nil {
		err = admitPlan(ctx, s, p)
	}
	if err == nil && p.Takes != "" && haltHeightOf(s, p.Rolling.Upgrade.Name) > 0 {
		err = previewHaltHeight(ctx, s, g)
	}
	if err != nil {
		return step.Result{}, err
	}
	return planning.Show(s, p)
}

// previewHaltHeight checks the restarts that would set a halt height.
func previewHaltHeight(ctx context.Context, s *step.Session, g *restart.Runner) error {
	c, err := g.Decide(ctx)
	if err != nil {
		return err
	}
	for _, o := range plan.PendingHaltHeight(s.Network, c, s.Wanted).Pods {
		v := c.Get(o)
		if v == nil {
			continue
		}
		t, err := gate.PlanRestart(ctx, s, c, *v, gate.Intent{Fresh: true})
		if err != nil {
			return err
		}
		t.ToRevision = "" // the revision with the setting does not exist yet
		if err := cmp.Or(s.Checks(c.Units).Refuse(ctx, gate.RestartOf(o, t)), g.PreviewJailRisk(ctx, c, *v, t)); err != nil {
			return err
		}
	}
	return nil
}
