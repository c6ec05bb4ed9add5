package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file decides which upgrade a run is for, and which image it deploys, and then drafts the plan. The candidates
// are the chain's x/upgrade plan, a halt height in spec.upgrades, and an upgrade that an earlier run has left
// unfinished. Session.Common.Resume is true in a run that the periodic reconciliation has started, rather than a user.

// Upcoming is the upgrade that a run is for, with the chain's progress toward it.
type Next struct {
	chain.Upgrade
	Head     int64         // the highest block; 0 when no node responds
	Interval time.Duration // between blocks; a second when unknown
	begun    bool          // an earlier run has started the upgrade
}

// TimeLeft returns the estimated time until the height, or 0 if the chain has reached it.
func (u Next) Away() time.Duration { return Away(u.Height, u.Head, u.Interval) }

func (u Next) String() string {
	text := fmt.Sprintf("upgrade %q at height %d", u.Name, u.Height)
	switch blocksLeft := u.Height - u.Head; {
	case u.Head == 0 || blocksLeft == 0:
		return text + ", which the chain has reached"
	case blocksLeft < 0:
		return text + ", which the chain has passed"
	default:
		return text + ", in " + census.Blocks(int(blocksLeft), u.Interval)
	}
}

func (u *Next) setHead(ctx context.Context, session *step.Session, observed *Facts) {
	u.Head = observed.Head
	if observed.Head > 0 {
		u.Interval = cmp.Or(chain.Interval(ctx, session.Adapter, observed.Witness, observed.Head), time.Second)
	}
}

var errNoResponse = fault.New(fault.Transient, "no synced node responds, and none has halted for an upgrade").
	Hint("check the pods: %s", remedy.Doctor())

// refreshHeight updates the height from the chain's plan with the same name.
func (u *Next) follow(ctx context.Context, session *step.Session) error {
	observed, err := observeReachable(ctx, session)
	switch {
	case err != nil:
		return err
	case u.Name == "" || network.UpgradeRecord(session.Network, u.Name) != nil:
	case observed.Head == 0 && observed.Planned.Height == 0, observed.Head > 0 && observed.Head < u.Head: // a lagging node may not have the plan yet
		if session.Common.Resume {
			break
		}
		return errNoResponse
	case observed.Planned.Name == u.Name:
		u.Height = observed.Planned.Height
	default:
		appliedHeight, err := observed.AppliedAt(ctx, u.Upgrade)
		if err != nil {
			return err
		}
		if appliedHeight == 0 {
			return Cancelled(ctx, session, u.Name, observed.Planned)
		}
		u.Height = appliedHeight
	}
	u.setHead(ctx, session, observed)
	return nil
}

// Find returns the upgrade that a run is for. If height is not 0, the upgrade must be at that height.
func Find(ctx context.Context, session *step.Session, height int64) (Next, error) {
	observed, err := Observe(ctx, session)
	if err != nil {
		return Next{}, err
	}
	return find(ctx, session, observed, Target{Height: int(height)})
}

func find(ctx context.Context, session *step.Session, observed *Facts, target Target) (next Next, err error) {
	vnet := session.Network
	next.setHead(ctx, session, observed)
	candidates := plan.Asked{Height: int64(target.Height), Planned: observed.Planned, Head: observed.Head}
	if candidates.Unfinished, err = unfinished(vnet.Status.LastOperation); err != nil {
		return next, err
	}
	if entry := network.UpgradeEntry(vnet, observed.Planned.Name); entry != nil && (session.Held != nil || entry.HaltHeight == candidates.Height) {
		// AwaitHeight has checked the height; since then the plan may have moved, or the nodes may have halted late.
		candidates.Height = 0
	}
	if len(vnet.Status.Upgrades) > 0 {
		next.considerStarted(session, observed, target, &candidates)
	}
	if observed.Head == 0 && observed.Planned.Height == 0 && candidates.Unfinished.Height == 0 {
		return next, errNoResponse
	}
	next.Upgrade, err = candidates.Next()
	next.begun = next.Upgrade == candidates.Unfinished && (next.begun || network.UpgradeRecord(vnet, next.Name) == nil)
	return next, adviseSignalling(ctx, session, observed, err)
}

// considerStarted makes the newest started upgrade a candidate, if it has work left or the target names it.
func (u *Next) considerStarted(session *step.Session, observed *Facts, target Target, candidates *plan.Asked) {
	last := session.Network.Status.Upgrades[0]
	incomplete := Incomplete(session.Network, observed.Units)
	// The reconciliation may have finished the upgrade just before this run, which then only confirms it. If
	// spec.upgrades has a later entry, however, a run without an image may be meant for that entry.
	imageMatches := target.Image == last.Image ||
		target.Image == "" && justUpgraded(session.Network) && len(rollout.FutureUpgrades(session.Network)) == 0
	isSpecific := target.Image != "" || session.Held != nil
	targetsLast := imageMatches && isSpecific && !hasFutureEntry(session.Network, target.Image)
	if incomplete || targetsLast || candidates.Height == last.Height {
		candidates.Unfinished, u.begun = chain.Upgrade{Name: last.Name, Height: last.Height}, incomplete || targetsLast
	}
	plannedIsDue := network.UpgradeEntry(session.Network, observed.Planned.Name) != nil &&
		Away(observed.Planned.Height, observed.Head, u.Interval) <= Near
	if incomplete && session.Common.Resume && !plannedIsDue {
		candidates.Planned = chain.Upgrade{}
	}
	if incomplete && observed.Planned.Height == 0 {
		candidates.Head = 0 // the nodes that respond may be behind
	}
}

// hasRecentlyUpgraded reports whether another run may have finished an upgrade while this run waited for it.
func justUpgraded(vnet *v1alpha1.ValidatorNetwork) bool {
	return slices.ContainsFunc(vnet.Status.History, func(op v1alpha1.Operation) bool {
		succeeded := op.Type == operation.Upgrade && op.Phase == v1alpha1.OperationSucceeded
		return succeeded && op.FinishedAt != nil && time.Since(op.FinishedAt.Time) < Near
	})
}

// hasFutureEntry reports whether spec.upgrades has the image for an upgrade that has not started.
func hasFutureEntry(vnet *v1alpha1.ValidatorNetwork, image string) bool {
	return slices.ContainsFunc(rollout.FutureUpgrades(vnet), func(e v1alpha1.UpgradeSpec) bool { return e.Image == image })
}

// checkNotLaterUpgradeImage returns an error if a started upgrade would get the image that spec.upgrades reserves for a
// later upgrade.
func refuseLaterImage(vnet *v1alpha1.ValidatorNetwork, name, image string) error {
	record := network.UpgradeRecord(vnet, name)
	changesImage := record != nil && image != "" && image != record.Image
	if !changesImage || !hasFutureEntry(vnet, image) {
		return nil
	}
	return fault.New(fault.Config, "spec.upgrades has image %s for an upgrade that the chain does not plan yet, and upgrade %q is incomplete",
		image, name).
		Hint("wait until the proposal has passed; to complete %q with its own image, run: %s", name, remedy.Upgrade())
}

// upgradeOfUnfinishedRun returns the upgrade in the plan of the last run, if that run did not succeed. Earlier releases of
// Rollcall recorded an upgrade only there.
func unfinished(last *v1alpha1.Operation) (chain.Upgrade, error) {
	if last == nil || last.Type != operation.Upgrade || last.Phase == v1alpha1.OperationSucceeded {
		return chain.Upgrade{}, nil
	}
	upgradePlan, err := plan.Recorded(last)
	if err != nil || upgradePlan.Rolling == nil || upgradePlan.Rolling.Upgrade == nil {
		return chain.Upgrade{}, err
	}
	return upgradePlan.Rolling.Upgrade.Upgrade, nil
}

// Draft plans the upgrade from the current state of the pods and the chain.
func Draft(ctx context.Context, session *step.Session, target Target) (*plan.Plan, error) {
	target, err := target.declare(session)
	if err != nil {
		return nil, err
	}
	observed, err := observeReachable(ctx, session)
	if err != nil {
		return nil, err
	}
	return draftFrom(ctx, session, observed, target)
}

func draftFrom(ctx context.Context, session *step.Session, observed *Facts, target Target) (*plan.Plan, error) {
	if observed.Units.Unobserved() {
		return nil, fault.New(fault.Transient, "the StatefulSet controller has not observed the last change yet")
	}
	next, err := find(ctx, session, observed, target)
	if err != nil {
		return nil, err
	}
	image, err := imageFor(session, next, cmp.Or(target.Image, staged(session, next, observed.Units)))
	if err != nil {
		return nil, err
	}
	if err := refuseLaterImage(session.Network, next.Name, image); err != nil {
		return nil, err
	}
	scope := observed.included(Scope(ctx, session, observed.Units), image)
	if unknown := observed.Units.Unknown(); len(scope) == 0 && len(unknown) > 0 {
		return nil, observed.Units.Each[unknown[0]].Unknown
	}
	if len(scope) == 0 {
		return nil, fault.New(fault.Config, "the network has no StatefulSet to upgrade")
	}
	snapshot, err := session.Take(ctx, census.Options{Wanted: session.Wanted})
	if podsSuffice(err, next) {
		snapshot, err = &census.Census{Height: cmp.Or(observed.Head, next.Height), Interval: next.Interval}, nil
	}
	if err != nil {
		return nil, err
	}
	snapshot.Units = observed.Units
	upgradePlan, err := plan.MakeUpgrade(snapshot, scope, next.Upgrade, next.begun, image)
	if err == nil {
		err = refuseAllHalted(ctx, session, observed.Units, upgradePlan)
	}
	if err != nil {
		return nil, err
	}
	if haltHeightOf(session, next.Name) > 0 {
		pods := plan.PendingHaltHeight(session.Network, snapshot, session.Wanted).Pods
		session.ReadMeshFor(ctx, snapshot, pods)
		upgradePlan.Pause = plan.PauseOf(session.Network, snapshot, pods)
	}
	upgradePlan.Rolling.Upgrade.LockSeconds = lockSeconds(ctx, session, snapshot, scope)
	if !session.Common.Resume {
		upgradePlan.Rolling.Upgrade.Warnings = planWarnings(ctx, observed, snapshot, upgradePlan.Rolling.Upgrade, next.Away() == 0)
	}
	return upgradePlan, nil
}

// canPlanFromPodsAlone reports whether planning can continue although observing the chain has failed with err. The pods
// alone show which nodes need the new binary.
func podsSuffice(err error, next Next) bool {
	if fault.Is(err, fault.Transient) {
		return true
	}
	return err != nil && next.Away() == 0 && !errors.Is(err, census.ErrReset)
}

// planWarnings returns the warnings for the plan of an upgrade.
func planWarnings(
	ctx context.Context, observed *Facts, snapshot *census.Census, upgrading *plan.Upgrading, halted bool,
) (warnings []remedy.Advice) {
	session, units := observed.s, observed.Units
	if unknown := units.Unknown(); len(unknown) > 0 {
		warnings = append(warnings, remedy.Text(describeDeferred(units, unknown)+"; the upgrade continues in the other clusters"))
	}
	if network.UpgradeRecord(session.Network, upgrading.Name) == nil {
		phase := beforeHalt
		if halted {
			phase = AtHalt
		}
		nodes := observed.included(units.AskedNodes(), upgrading.Requested)
		warnings = append(warnings, observed.leftBehindWarnings(ctx, snapshot, upgrading)...)
		warnings = append(warnings, refusedStartWarnings(ctx, session, nodes, upgrading)...)
		bases, err := Bases(ctx, session, units, nodes, upgrading.Requested, phase)
		if err != nil {
			warnings = append(warnings, remedy.New("a pending change of the pod template may be deployed: %s", step.Advice(err)))
		}
		warnings = append(warnings, DescribeReverted(units, bases, upgrading.Requested)...)
		var skip []restartcheck.Name
		if upgrading.Itself { // no pod is deleted
			skip = []restartcheck.Name{restartcheck.Data, restartcheck.Owner, restartcheck.References, restartcheck.KeyMount}
		}
		warnings = append(warnings, session.Checks(units).Warnings(ctx, Restarts(session, units, nodes, upgrading.Requested, bases),
			skip...)...)
	}
	hazards, err := hazard.OfNetwork(ctx, session.Clients, session.Network, units)
	if err != nil { // before the height, CheckFeasible fails on this error
		return append(warnings, remedy.New("the workloads were not checked for hazards: %s", step.Advice(err)))
	}
	return append(warnings, Warnings(hazards)...)
}

// lockTTLSeconds returns a TTL for the network's lock that expires before any validator would be jailed. If the run
// dies between two pod deletions, the chain may resume without the remaining validators. They then miss blocks until
// the lock has expired, and another run has taken over.
func lockSeconds(ctx context.Context, session *step.Session, snapshot *census.Census, scope roster.Ordinals) (seconds int32) {
	if session.Held == nil || snapshot.Interval <= 0 {
		return 0
	}
	for _, o := range scope {
		if blocks := gate.MayMiss(ctx, session, snapshot, snapshot.Get(o)); blocks >= 0 {
			if ttl := plan.TTLBefore(session.Network, snapshot.Lasts(blocks)); ttl > 0 && (seconds == 0 || ttl < seconds) {
				seconds = ttl
			}
		}
	}
	return seconds
}

// imageFromPodTemplate returns an image that a user has put into the pod template, and that overrides the image in
// spec.upgrades. It returns "" if there is none.
func staged(session *step.Session, next Next, units *workload.Units) string {
	entry := network.UpgradeEntry(session.Network, next.Name)
	if entry == nil || entry.Image == "" || session.Common.Resume {
		return ""
	}
	isUsable := func(image string) bool {
		return rollout.Predates(session.Network, "", image) == nil && refuseLaterImage(session.Network, next.Name, image) == nil
	}
	for _, ordinal := range roster.WithoutFollowers(units.AskedNodes()) {
		if unit := units.Each[ordinal]; unit.Old && unit.Image != workload.NodeContainer(unit.Pod).Image && isUsable(unit.Image) {
			return unit.Image
		}
	}
	return ""
}

// chooseImage returns the image that a run deploys: the run's parameter image, or else the image recorded for the
// upgrade.
func imageFor(session *step.Session, next Next, image string) (string, error) {
	vnet := session.Network
	entry, record := network.UpgradeEntry(vnet, next.Name), network.UpgradeRecord(vnet, next.Name)
	isUndeclared := entry == nil && record == nil && next.Name != ""
	switch {
	case entry != nil && (image == "" || session.Held != nil):
		return entry.Image, nil
	case record != nil && image == "":
		return record.Image, nil
	case isUndeclared && (image != "" || session.Held != nil) &&
		hasFutureEntry(vnet, image):
		return "", fault.New(fault.Config, "the chain plans upgrade %q, but spec.upgrades has this image for a plan with another name",
			next.Name).
			Hint("if the image has a handler for %q, rename its entry: %s", next.Name, edit.Network(vnet))
	case !session.Common.Resume:
		return image, nil
	}
	recordedPlan, err := plan.Recorded(vnet.Status.LastOperation)
	switch {
	case err != nil:
		return "", err
	case recordedPlan.Asked != nil && !recordedPlan.Asked.Entered:
		return recordedPlan.Asked.Image, nil
	case recordedPlan.Rolling != nil && recordedPlan.Rolling.Upgrade != nil &&
		recordedPlan.Rolling.Upgrade.Name == next.Name && !recordedPlan.Rolling.Upgrade.Entered:
		return recordedPlan.Rolling.Upgrade.Image, nil
	}
	return "", fault.New(fault.Config, "spec.upgrades has no entry for upgrade %q", next.Name).Hint("run: %s", remedy.UpgradeTo("IMAGE"))
}
