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

// upgradeLead is how long before the height reconcile starts an upgrade. It is longer than the CronJob's period of
// five minutes, and shorter than Near, at which a waiting run takes the lock.
const upgradeLead = 6 * time.Minute

// Check reports to reconcile whether an upgrade needs a run, and maintains the condition UpgradeUnprepared. c is the
// census, a snapshot of the pods, the nodes and the chain. It is nil if the chain could not be observed.
func Check(ctx context.Context, s *step.Session, c *census.Census) (u drift.Upgrades, err error) {
	a, ok := Upgrader(s)
	if !ok {
		return u, nil
	}
	voting := readVotes(ctx, s, c)
	var f *Facts
	var planned chain.Upgrade
	var away time.Duration
	chainRuns := c != nil && len(c.Observers()) > 0 && !c.Halted()
	switch {
	case chainRuns && !Incomplete(s.Network, c.Units): // the usual case costs one query
		planned, err = a.PlannedUpgradeAt(ctx, census.Endpoint(s.Network, c.Observers()[0]))
		err = cmp.Or(err, census.RefuseReplanned(s.Network, planned, c.Height))
	default:
		f, err = Observe(ctx, s)
		if err == nil {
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
	reason, message, err := checkDue(ctx, s, c, planned, away, &u)
	if err != nil {
		return u, err
	}
	u.Hold = voting.hold()
	reason, message = voting.announce(s, reason, message)
	if reason == "" {
		reason, message = checkMissed(s.Network, c, planned)
	}
	reason, message = withImageFailure(ctx, s, c, &u, reason, message)
	if control.Disabled("reconcile-upgrades") {
		u.Due, u.Actionable = false, false
	}
	if c == nil && planned.Height == 0 {
		return u, nil // the state is unknown, so keep the condition
	}
	return u, RecordUnprepared(ctx, s, reason, message)
}

// belowPlan reports whether the network's own nodes have yet to reach the last block before the planned upgrade.
func (f *Facts) belowPlan() bool {
	return f.Head+1 < f.Planned.Height && !f.Outside && !control.Disabled("upgrade-out-of-reach")
}

// checkDue decides whether the planned upgrade is due and whether a halt height may be set. It returns
// the reason and the message of UpgradeUnprepared.
func checkDue(
	ctx context.Context, s *step.Session, c *census.Census, planned chain.Upgrade, away time.Duration, u *drift.Upgrades,
) (reason string, message remedy.Advice, err error) {
	var prepared bool // true if nothing prevents the upgrade; the message is then at most a reminder
	if planned.Height > 0 && network.UpgradeRecord(s.Network, planned.Name) == nil {
		if reason, message, err = checkPlanned(ctx, s, planned, away); err != nil {
			return "", remedy.None, err
		}
		declaredForCosmovisor := reason == v1alpha1.ReasonCosmovisor && network.UpgradeEntry(s.Network, planned.Name) != nil
		prepared = reason == "" || reason == ReasonUnconfirmed || declaredForCosmovisor
		haltedDespiteRefusal := reason == ReasonPreflight && away == 0
		u.Due = away <= upgradeLead && (prepared || haltedDespiteRefusal)
	}
	if c == nil {
		return reason, message, nil
	}
	s.ReadHaltHeights(ctx, c) // reconcile later uses the same census to find drift
	// A halt height may need its rolling restart even if the chain plans another upgrade first.
	switch plan.NextHaltHeight(s.Network, c.Height) {
	case 0:
	case planned.Height:
		if !prepared {
			u.HaltRefusal = message
		}
	default:
		_, admitErr := AdmitHaltHeight(ctx, s, c)
		if !errors.As(admitErr, new(haltRefusal)) {
			return reason, message, admitErr
		}
		u.HaltRefusal = step.Advice(admitErr)
		if reason == v1alpha1.ReasonCosmovisor { // the reminder must not hide the refusal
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

// checkPlanned returns why a planned upgrade would not be deployed. The reason is empty if nothing prevents it.
func checkPlanned(
	ctx context.Context, s *step.Session, planned chain.Upgrade, away time.Duration,
) (reason string, message remedy.Advice, err error) {
	u, err := s.Workload.List(ctx)
	if err != nil {
		return "", remedy.None, err
	}
	reason, message = underCosmovisor(s, u, planned)
	if reason != "" {
		return reason, message, nil
	}
	what := Describe(planned.Name, planned.Height)
	if i := slices.IndexFunc(s.WantedNodes(), s.Order.Uneditable); i >= 0 {
		return ReasonNoChange, remedy.Text("the chain plans " + what + ", but Rollcall cannot upgrade " +
			s.Order.Title(s.WantedNodes()[i]) + hiddenCosmovisor(s, u) + "; deploy the upgrade with the tool that manages the pods"), nil
	}
	entry := network.UpgradeEntry(s.Network, planned.Name)
	if entry == nil {
		return ReasonNoEntry, remedy.New("the chain plans %s, but spec.upgrades has no entry for it%s; run: %s",
			what, hiddenCosmovisor(s, u), remedy.UpgradeTo("IMAGE")), nil
	}
	up := &plan.Upgrading{Upgrade: planned, Requested: entry.Image}
	scope := (&Facts{s: s, Units: u}).included(Scope(ctx, s, u), entry.Image)
	if p, err := plan.MakeUpgrade(&census.Census{Units: u}, scope, planned, false, entry.Image); err == nil {
		up = p.Rolling.Upgrade
	} else if !u.Unobserved() {
		return ReasonNoChange, remedy.New("%s: %s", what, step.Advice(err)), nil
	}
	var admitErr error
	if away > 0 {
		_, admitErr = Admit(ctx, s, up)
	} else {
		admitErr = admitAtHeight(ctx, s, up)
	}
	if admitErr == nil {
		reason, message = remindOfCosmovisor(s, u, up)
		return reason, message, nil
	}
	return Unprepared(planned.Name, planned.Height, admitErr)
}

// admitAtHeight checks an upgrade for which the chain has already halted. It ignores failed requests, which must not
// delay the upgrade. The run calls RefuseSplit again before it replaces a pod.
func admitAtHeight(ctx context.Context, s *step.Session, up *plan.Upgrading) (err error) {
	if entry := network.UpgradeEntry(s.Network, up.Name); entry.HaltHeight == 0 {
		_, err = Admit(ctx, s, up)
	} else if f, observeErr := Observe(ctx, s); observeErr == nil {
		err = f.RefuseSplit(ctx, up.Upgrade)
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		return err
	}
	return nil
}
