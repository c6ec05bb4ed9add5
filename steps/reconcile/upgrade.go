package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/upgrade"
)

// upgradeLead is how long before the height reconcile starts an upgrade. It is above the CronJob's
// period of five minutes, and below the time at which a waiting run takes the lock.
const upgradeLead = 6 * time.Minute

// checkUpgrades finds out whether an upgrade needs a run, and maintains the condition
// UpgradeUnprepared. c is nil when no census could be taken.
func checkUpgrades(ctx context.Context, s *step.Session, c *census.Census) (u drift.Upgrades, err error) {
	a, ok := upgrade.Upgrader(s)
	if !ok {
		return u, nil
	}
	var f *upgrade.Facts
	var planned chain.Upgrade
	var away time.Duration
	switch {
	case c != nil && len(c.Observers()) > 0 && !upgrade.Incomplete(s.Network, c.Units): // the usual case costs one query
		planned, err = a.PlannedUpgradeAt(ctx, census.Endpoint(s.Network, c.Observers()[0]))
	default:
		if f, err = upgrade.Observe(ctx, s); err == nil {
			planned = f.Planned
		}
	}
	if errors.Is(err, chain.ErrNoUpgrades) {
		return u, nil
	}
	if err != nil {
		return u, err
	}
	if c != nil {
		away = upgrade.Away(planned.Height, c.Height, c.Interval)
	} else if f.Head > 0 {
		away = upgrade.Away(planned.Height, f.Head, chain.Interval(ctx, s.Adapter, f.Witness, f.Head))
	}
	if f != nil && upgrade.Incomplete(s.Network, f.Units) {
		u.Started = describeUpgrade(s.Network.Status.Upgrades[0].Name, s.Network.Status.Upgrades[0].Height)
		u.Remaining, u.Actionable = f.Remaining(ctx, c)
	}
	var reason, message string
	if planned.Height > 0 {
		u.Planned = describeUpgrade(planned.Name, planned.Height)
	}
	if planned.Height > 0 && plan.UpgradeRecord(s.Network, planned.Name) == nil {
		if reason, message, err = unprepared(ctx, s, planned); err != nil {
			return u, err
		}
		u.Due = away <= upgradeLead && (reason == "" || reason == reasonPreflight && away == 0)
	}
	if control.Disabled("reconcile-upgrades") {
		u.Due, u.Actionable = false, false
	}
	if c == nil && planned.Height == 0 {
		return u, nil // unknown
	}
	return u, recordUnprepared(ctx, s, reason, message)
}

func describeUpgrade(name string, height int64) string {
	return fmt.Sprintf("upgrade %q at height %d", name, height)
}

// The reasons of the condition UpgradeUnprepared.
const (
	reasonNoEntry   = "NoEntry"
	reasonNoChange  = "NothingToDeploy"
	reasonPreflight = "PreflightFailed"
)

// unprepared returns why a planned upgrade would not be carried out; no reason if it would.
func unprepared(ctx context.Context, s *step.Session, planned chain.Upgrade) (reason, message string, err error) {
	what := describeUpgrade(planned.Name, planned.Height)
	if i := slices.IndexFunc(s.Wanted, s.Order.WatchOnly); i >= 0 {
		return reasonNoChange, "the chain plans " + what + ", but Rollcall cannot restart " + s.Order.Title(s.Wanted[i]) + "; deploy the upgrade with the tool that manages the pods", nil
	}
	entry := plan.UpgradeEntry(s.Network, planned.Name)
	if entry == nil {
		return reasonNoEntry, "the chain plans " + what + ", but spec.upgrades has no entry for it; run: kubectl rollcall upgrade IMAGE", nil
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return "", "", err
	}
	if _, err := plan.MakeUpgrade(&census.Census{Units: u}, upgrade.Scope(ctx, s, u), planned, false, entry.Image); err != nil && !u.Unobserved() {
		return reasonNoChange, what + ": " + step.Line(err), nil
	}
	err = upgrade.Preflight(ctx, s, u)
	if fault.Is(err, fault.Config) || fault.Is(err, fault.Refused) {
		return reasonPreflight, what + ": " + step.Line(err), nil
	}
	return "", "", err
}

func recordUnprepared(ctx context.Context, s *step.Session, reason, message string) error {
	if !network.SetUpgradeUnprepared(s.Network.DeepCopy(), reason, message) {
		return nil
	}
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.SetUpgradeUnprepared(n, reason, message)
	})
	if fault.Is(err, fault.LockLost) {
		return nil // a run has started; the next reconciliation records it
	}
	if err != nil {
		return err
	}
	if s.Network = n; reason != "" {
		s.Event(ctx, network.Warning, v1alpha1.ConditionUpgradeUnprepared, message)
	}
	return nil
}
