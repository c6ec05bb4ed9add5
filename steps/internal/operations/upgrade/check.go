package upgrade

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// upgradeLead is how long before the height reconcile starts an upgrade. It is above the CronJob's
// period of five minutes, and below the time at which a waiting run takes the lock.
const upgradeLead = 6 * time.Minute

// Check finds out whether an upgrade needs a run, and maintains the condition
// UpgradeUnprepared. c is nil when no census could be taken.
func Check(ctx context.Context, s *step.Session, c *census.Census) (u drift.Upgrades, err error) {
	a, ok := Upgrader(s)
	if !ok {
		return u, nil
	}
	voting := readVotes(ctx, s, c)
	var f *Facts
	var planned chain.Upgrade
	var away time.Duration
	switch {
	case c != nil && len(c.Observers()) > 0 && !c.Halted() && !Incomplete(s.Network, c.Units): // the usual case costs one query
		planned, err = a.PlannedUpgradeAt(ctx, census.Endpoint(s.Network, c.Observers()[0]))
		err = cmp.Or(err, census.RefuseReplanned(s.Network, planned, c.Height))
	default:
		if f, err = Observe(ctx, s); err == nil {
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
		away = Away(planned.Height, c.Height, c.Interval)
	} else if f.Head > 0 {
		away = Away(planned.Height, f.Head, chain.Interval(ctx, s.Adapter, f.Witness, f.Head))
		u.Below = f.belowPlan()
	}
	if f != nil && Incomplete(s.Network, f.Units) {
		u.Started = Describe(s.Network.Status.Upgrades[0].Name, s.Network.Status.Upgrades[0].Height)
		u.Remaining, u.Actionable = f.Remaining(ctx, c)
	}
	if planned.Height > 0 {
		u.Planned, u.Height = Describe(planned.Name, planned.Height), planned.Height
	}
	reason, message, err := judge(ctx, s, c, planned, away, &u)
	if err != nil {
		return u, err
	}
	u.Hold = voting.hold()
	if reason, message = voting.announce(s, reason, message); reason == "" {
		reason, message = checkMissed(s.Network, c, planned)
	}
	reason, message = withDeclared(ctx, s, c, &u, reason, message)
	if control.Disabled("reconcile-upgrades") {
		u.Due, u.Actionable = false, false
	}
	if c == nil && planned.Height == 0 {
		return u, nil // unknown
	}
	return u, RecordUnprepared(ctx, s, reason, message)
}

// belowPlan reports whether the network's own nodes have yet to reach the last block before the planned upgrade.
func (f *Facts) belowPlan() bool {
	return f.Head+1 < f.Planned.Height && !f.Outside && !control.Disabled("upgrade-out-of-reach")
}

// judge decides whether the planned upgrade is due and whether a halt height may be set. It returns
// the reason and the message of UpgradeUnprepared.
func judge(ctx context.Context, s *step.Session, c *census.Census, planned chain.Upgrade, away time.Duration, u *drift.Upgrades) (reason string, message remedy.Advice, err error) {
	var prepared bool // the message is at most a reminder
	if planned.Height > 0 && network.UpgradeRecord(s.Network, planned.Name) == nil {
		if reason, message, err = checkPlanned(ctx, s, planned, away); err != nil {
			return "", remedy.None, err
		}
		prepared = reason == "" || reason == ReasonUnconfirmed || reason == v1alpha1.ReasonCosmovisor && network.UpgradeEntry(s.Network, planned.Name) != nil
		u.Due = away <= upgradeLead && (prepared || reason == ReasonPreflight && away == 0)
	}
	if c == nil {
		return reason, message, nil
	}
	s.ReadHaltHeights(ctx, c) // drift is found from the same census
	// The roll for a halt height may also precede a plan of the chain.
	switch plan.NextHaltHeight(s.Network, c.Height) {
	case 0:
	case planned.Height:
		if !prepared {
			u.HaltRefusal = message
		}
	default:
		_, admitted := AdmitHaltHeight(ctx, s, c)
		if !errors.As(admitted, new(haltRefusal)) {
			return reason, message, admitted
		}
		u.HaltRefusal = step.Advice(admitted)
		if reason == v1alpha1.ReasonCosmovisor { // a note must not hide the refusal
			reason, message = "", remedy.None
		}
		return cmp.Or(reason, ReasonHaltHeight), cmp.Or(message, u.HaltRefusal), nil
	}
	return reason, message, nil
}

// checkMissed reports a halt height that has passed without its upgrade, unless another upgrade is planned.
func checkMissed(n *v1alpha1.ValidatorNetwork, c *census.Census, planned chain.Upgrade) (reason string, message remedy.Advice) {
	if c == nil || planned.Height > 0 {
		return "", remedy.None
	}
	missed := plan.MissedHaltHeight(n, c)
	if missed == nil {
		return "", remedy.None
	}
	return ReasonHaltHeight, remedy.New("the chain has continued without %s; %s, or set a later height: %s",
		Describe(missed.Name, missed.HaltHeight), remedy.RemoveUpgrade.As("remove its entry from spec.upgrades"), edit.Network(n))
}

// checkPlanned returns why a planned upgrade would not be carried out; no reason if it would.
func checkPlanned(ctx context.Context, s *step.Session, planned chain.Upgrade, away time.Duration) (reason string, message remedy.Advice, err error) {
	u, err := s.Workload.List(ctx)
	if err != nil {
		return "", remedy.None, err
	}
	if reason, message = underCosmovisor(s, u, planned); reason != "" {
		return reason, message, nil
	}
	what := Describe(planned.Name, planned.Height)
	if i := slices.IndexFunc(s.WantedNodes(), s.Order.Uneditable); i >= 0 {
		return ReasonNoChange, remedy.Text("the chain plans " + what + ", but Rollcall cannot upgrade " + s.Order.Title(s.WantedNodes()[i]) + hiddenCosmovisor(s, u) + "; deploy the upgrade with the tool that manages the pods"), nil
	}
	entry := network.UpgradeEntry(s.Network, planned.Name)
	if entry == nil {
		return ReasonNoEntry, remedy.New("the chain plans %s, but spec.upgrades has no entry for it%s; run: %s", what, hiddenCosmovisor(s, u), remedy.UpgradeTo("IMAGE")), nil
	}
	up := &plan.Upgrading{Upgrade: planned, Requested: entry.Image}
	if p, err := plan.MakeUpgrade(&census.Census{Units: u}, (&Facts{s: s, Units: u}).included(Scope(ctx, s, u), entry.Image), planned, false, entry.Image); err == nil {
		up = p.Rolling.Upgrade
	} else if !u.Unobserved() {
		return ReasonNoChange, remedy.New("%s: %s", what, step.Advice(err)), nil
	}
	var admitted error
	if away > 0 {
		_, admitted = Admit(ctx, s, up)
	} else {
		admitted = admitAtHeight(ctx, s, up)
	}
	if admitted == nil {
		reason, message = remindOfCosmovisor(s, u, up)
		return reason, message, nil
	}
	return Unprepared(planned.Name, planned.Height, admitted)
}

// admitAtHeight is the admission on a chain that has halted for the upgrade, where a failed request
// must not delay the deployment. The deployment checks for a split again.
func admitAtHeight(ctx context.Context, s *step.Session, up *plan.Upgrading) (err error) {
	if entry := network.UpgradeEntry(s.Network, up.Name); entry.HaltHeight == 0 {
		_, err = Admit(ctx, s, up)
	} else if f, unobserved := Observe(ctx, s); unobserved == nil {
		err = f.RefuseSplit(ctx, up.Upgrade)
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		return err
	}
	return nil
}
