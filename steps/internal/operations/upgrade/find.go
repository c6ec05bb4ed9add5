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
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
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
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
)

// This file decides which upgrade a run is for, and which image it deploys, and then drafts the plan. The candidates
// are the chain's x/upgrade plan, a halt height in spec.upgrades, and an upgrade that an earlier run has left
// unfinished. Session.Common.Resume is true in a run that the periodic reconciliation has started, rather than a user.

// Upcoming is the upgrade that a run is for, with the chain's progress toward it.
type Upcoming struct {
	chain.Upgrade
	Head           int64         // the highest block; 0 when no node responds
	Interval       time.Duration // the time between blocks; one second when unknown
	alreadyStarted bool          // an earlier run has started the upgrade
}

// Away returns the estimated time until the height, or 0 if the chain has reached it.
func (u Upcoming) Away() time.Duration { return plan.TimeUntilHeight(u.Height, u.Head, u.Interval) }

func (u Upcoming) String() string {
	text := fmt.Sprintf("upgrade %q at height %d", u.Name, u.Height)
	switch blocksLeft := u.Height - u.Head; {
	case u.Head == 0 || blocksLeft == 0:
		return text + ", which the chain has reached"
	case blocksLeft < 0:
		return text + ", which the chain has passed"
	default:
		return text + ", in " + census.FormatBlocks(int(blocksLeft), u.Interval)
	}
}

func (u *Upcoming) setHead(ctx context.Context, session *step.Session, observed *Observation) {
	u.Head = observed.Head
	if observed.Head > 0 {
		u.Interval = cmp.Or(chain.QueryBlockInterval(ctx, session.Adapter, observed.HeadEndpoint, observed.Head), time.Second)
	}
}

var errNoResponse = fault.New(fault.Transient, "no synced node responds, and none has halted for an upgrade").
	WithAdvice("check the pods: %s", remedy.Doctor())

// refreshHeight updates the height from the chain's plan with the same name.
func (u *Upcoming) refreshHeight(ctx context.Context, session *step.Session) error {
	observed, err := observeAndCheckHandler(ctx, session)
	switch {
	case err != nil:
		return err
	case u.Name == "" || network.UpgradeRecord(session.Network, u.Name) != nil:
	// No node responds, or only a lagging node, which may not have the plan yet. Neither shows a cancellation.
	case observed.Head == 0 && observed.Planned.Height == 0, observed.Head > 0 && observed.Head < u.Head:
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
		if appliedHeight == 0 && observed.showsCancellation(u.Head) {
			return HandleCancellation(ctx, session, u.Name, observed.Planned)
		}
		u.Height = cmp.Or(appliedHeight, u.Height)
	}
	u.setHead(ctx, session, observed)
	return nil
}

func selectUpgrade(ctx context.Context, session *step.Session, observed *Observation, target Target) (next Upcoming, err error) {
	vnet := session.Network
	next.setHead(ctx, session, observed)
	candidates := plan.UpgradeSelection{Height: int64(target.Height), Planned: observed.Planned, Head: observed.Head}
	if candidates.Unfinished, err = upgradeOfUnfinishedRun(vnet.Status.LastOperation); err != nil {
		return next, err
	}
	if entry := network.UpgradeEntry(vnet, observed.Planned.Name); entry != nil && (session.LockHold != nil || entry.HaltHeight == candidates.Height) {
		// Drop the requirement that the upgrade is at the requested height. AwaitHeight has already checked that
		// height, and the actual height may differ by now: the chain may have moved its plan, or the nodes may have
		// stopped one block after their halt height, as some Cosmos SDK releases do.
		candidates.Height = 0
	}
	if len(vnet.Status.Upgrades) > 0 {
		next.considerStarted(session, observed, target, &candidates)
	}
	if observed.Head == 0 && observed.Planned.Height == 0 && candidates.Unfinished.Height == 0 {
		return next, errNoResponse
	}
	next.Upgrade, err = candidates.Select()
	next.alreadyStarted = next.Upgrade == candidates.Unfinished && (next.alreadyStarted || network.UpgradeRecord(vnet, next.Name) == nil)
	return next, adviseSignalling(ctx, session, observed, err)
}

// considerStarted makes the newest started upgrade a candidate, if it has work left or the target names it.
func (u *Upcoming) considerStarted(session *step.Session, observed *Observation, target Target, candidates *plan.UpgradeSelection) {
	last := session.Network.Status.Upgrades[0]
	incomplete := IsIncomplete(session.Network, observed.NodeStates)
	// Suppose that the reconciliation has finished the upgrade just before a user's run gets the lock. That run should
	// only confirm the finished upgrade. A run that names an image is matched by that image. A run without an image is
	// matched if an upgrade has just finished, and spec.upgrades has no later entry that the user could mean instead.
	imageMatches := target.Image == last.Image ||
		target.Image == "" && hasRecentlyUpgraded(session.Network) && len(rollout.FutureUpgrades(session.Network)) == 0
	namesImageOrHoldsLock := target.Image != "" || session.LockHold != nil
	isForLastUpgrade := imageMatches && namesImageOrHoldsLock && !hasFutureEntry(session.Network, target.Image)
	if incomplete || isForLastUpgrade || candidates.Height == last.Height {
		candidates.Unfinished, u.alreadyStarted = chain.Upgrade{Name: last.Name, Height: last.Height}, incomplete || isForLastUpgrade
	}
	plannedIsDue := network.UpgradeEntry(session.Network, observed.Planned.Name) != nil &&
		plan.TimeUntilHeight(observed.Planned.Height, observed.Head, u.Interval) <= plan.ImminentWithin
	if incomplete && session.Common.Resume && !plannedIsDue {
		candidates.Planned = chain.Upgrade{}
	}
	if incomplete && observed.Planned.Height == 0 {
		candidates.Head = 0 // the nodes that respond may be behind
	}
}

// hasRecentlyUpgraded reports whether another run may have finished an upgrade while this run waited for it.
func hasRecentlyUpgraded(vnet *v1alpha1.ValidatorNetwork) bool {
	return slices.ContainsFunc(vnet.Status.History, func(op v1alpha1.Operation) bool {
		succeeded := op.Type == operation.Upgrade && op.Phase == v1alpha1.OperationSucceeded
		return succeeded && op.FinishedAt != nil && time.Since(op.FinishedAt.Time) < plan.ImminentWithin
	})
}

// hasFutureEntry reports whether spec.upgrades has the image for an upgrade that has not started.
func hasFutureEntry(vnet *v1alpha1.ValidatorNetwork, image string) bool {
	return slices.ContainsFunc(rollout.FutureUpgrades(vnet), func(e v1alpha1.UpgradeSpec) bool { return e.Image == image })
}

// checkNotLaterUpgradeImage returns an error if a started upgrade would get the image that spec.upgrades reserves for a
// later upgrade.
func checkNotLaterUpgradeImage(vnet *v1alpha1.ValidatorNetwork, name, image string) error {
	record := network.UpgradeRecord(vnet, name)
	changesImage := record != nil && image != "" && image != record.Image
	if !changesImage || !hasFutureEntry(vnet, image) {
		return nil
	}
	return fault.New(fault.Config, "spec.upgrades has image %s for an upgrade that the chain does not plan yet, and upgrade %q is incomplete",
		image, name).
		WithAdvice("wait until the proposal has passed; to complete %q with its own image, run: %s", name, remedy.Upgrade())
}

// upgradeOfUnfinishedRun returns the upgrade in the plan of the last run, if that run did not succeed. A run may
// die before it has written status.upgrades.
func upgradeOfUnfinishedRun(last *v1alpha1.Operation) (chain.Upgrade, error) {
	if last == nil || last.Type != operation.Upgrade || last.Phase == v1alpha1.OperationSucceeded {
		return chain.Upgrade{}, nil
	}
	upgradePlan, err := plan.FromStatus(last)
	if err != nil || upgradePlan.RollingRestart == nil || upgradePlan.RollingRestart.Upgrade == nil {
		return chain.Upgrade{}, err
	}
	return upgradePlan.RollingRestart.Upgrade.Upgrade, nil
}

// Draft plans the upgrade from the current state of the pods and the chain.
func Draft(ctx context.Context, session *step.Session, target Target) (*plan.Plan, error) {
	target, err := target.addHaltHeightEntry(session)
	if err != nil {
		return nil, err
	}
	observed, err := observeAndCheckHandler(ctx, session)
	if err != nil {
		return nil, err
	}
	return draftFrom(ctx, session, observed, target)
}

func draftFrom(ctx context.Context, session *step.Session, observed *Observation, target Target) (*plan.Plan, error) {
	if observed.NodeStates.HasUnobservedChange() {
		return nil, fault.New(fault.Transient, "the StatefulSet controller has not observed the last change yet")
	}
	next, err := selectUpgrade(ctx, session, observed, target)
	if err != nil {
		return nil, err
	}
	image, err := chooseImage(session, next, cmp.Or(target.Image, imageFromPodTemplate(session, next, observed.NodeStates)))
	if err != nil {
		return nil, err
	}
	if err := checkNotLaterUpgradeImage(session.Network, next.Name, image); err != nil {
		return nil, err
	}
	scope := observed.includedNodes(NodesToUpgrade(ctx, session, observed.NodeStates), image)
	if unknown := observed.NodeStates.UnreadableNodes(); len(scope) == 0 && len(unknown) > 0 {
		return nil, observed.NodeStates.ByOrdinal[unknown[0]].ClusterErr
	}
	if len(scope) == 0 {
		return nil, fault.New(fault.Config, "the network has no StatefulSet to upgrade")
	}
	snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
	if canPlanFromPodsAlone(err, next) {
		snapshot, err = &census.Census{Height: cmp.Or(observed.Head, next.Height), BlockInterval: next.Interval}, nil
	}
	if err != nil {
		return nil, err
	}
	snapshot.NodeStates, snapshot.Height = observed.NodeStates, observed.chainHeight(snapshot)
	upgradePlan, err := plan.MakeUpgrade(snapshot, scope, next.Upgrade, next.alreadyStarted, image)
	if err == nil && !observed.hasPodToDowngrade(ctx, next.Name, snapshot) {
		err = requireAnyPodReplaceable(ctx, session, observed.NodeStates, upgradePlan)
	}
	if err != nil {
		return nil, err
	}
	if haltheight.OfUpgrade(session, next.Name) > 0 {
		pods := plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators).PodsToRestart
		session.ReadMeshForFollowerRestart(ctx, snapshot, pods)
		upgradePlan.Pause = plan.PauseOf(session.Network, snapshot, pods)
	}
	upgradePlan.RollingRestart.Upgrade.LockSeconds = lockTTLSeconds(ctx, session, snapshot, scope)
	if !session.Common.Resume {
		upgradePlan.RollingRestart.Upgrade.Warnings = planWarnings(ctx, observed, snapshot, upgradePlan.RollingRestart.Upgrade, next.Away() == 0)
	}
	return upgradePlan, nil
}

// canPlanFromPodsAlone reports whether planning can continue although observing the chain has failed with err. The pods
// alone show which nodes need the new binary.
func canPlanFromPodsAlone(err error, next Upcoming) bool {
	if fault.HasCode(err, fault.Transient) {
		return true
	}
	return err != nil && next.Away() == 0 && !errors.Is(err, census.ErrReset)
}

// planWarnings returns the warnings for the plan of an upgrade.
func planWarnings(
	ctx context.Context, observed *Observation, snapshot *census.Census, upgrading *plan.Upgrade, halted bool,
) (warnings []remedy.Advice) {
	session, states := observed.session, observed.NodeStates
	if unknown := states.UnreadableNodes(); len(unknown) > 0 {
		warnings = append(warnings, remedy.Text(describeDeferred(states, unknown)+"; the upgrade continues in the other clusters"))
	}
	if network.UpgradeRecord(session.Network, upgrading.Name) == nil {
		phase := haltrestart.BeforeHalt
		if halted {
			phase = haltrestart.AtHalt
		}
		nodes := observed.includedNodes(states.ExpectedNodes(), upgrading.RequestedImage)
		warnings = append(warnings, observed.leftBehindWarnings(ctx, snapshot, upgrading)...)
		warnings = append(warnings, refusedStartWarnings(ctx, session, nodes, upgrading)...)
		bases, err := haltrestart.BaseRevisionsForUpgrade(ctx, session, states, nodes, upgrading.RequestedImage, phase)
		if err != nil {
			warnings = append(warnings, remedy.New("a pending change of the pod template may be deployed: %s", step.ErrorAdvice(err)))
		}
		warnings = append(warnings, haltrestart.RevertedTemplateWarnings(states, bases, upgrading.RequestedImage)...)
		var skip []diag.Check
		if upgrading.SwitchesInPlace { // no pod is deleted
			skip = restartcheck.RefusingChecks()
		}
		warnings = append(warnings, session.RestartChecker(states).Warnings(ctx, haltrestart.RestartsToCheck(session, states, nodes, upgrading.RequestedImage, bases),
			skip...)...)
	}
	hazards, err := hazard.FindInNetwork(ctx, session.Clients, session.Network, states)
	if err != nil { // before the height, CheckFeasible fails on this error
		return append(warnings, remedy.New("the workloads were not checked for hazards: %s", step.ErrorAdvice(err)))
	}
	return append(warnings, checkup.PlanWarnings(hazards)...)
}

// lockTTLSeconds returns a TTL for the network's lock that expires before any validator would be jailed, or 0 if no
// such TTL applies.
//
// Suppose that the run dies after it has replaced three of four pods. The chain resumes, and the fourth validator
// misses blocks. Another run can replace the fourth pod only after the lock has expired.
func lockTTLSeconds(ctx context.Context, session *step.Session, snapshot *census.Census, scope roster.Ordinals) (seconds int32) {
	if session.LockHold == nil || snapshot.BlockInterval <= 0 {
		return 0
	}
	for _, o := range scope {
		if blocks := gate.JailBudgetIfKnown(ctx, session, snapshot, snapshot.Get(o)); blocks >= 0 {
			if ttl := plan.LockTTLBeforeJail(session.Network, snapshot.DurationOfBlocks(blocks)); ttl > 0 && (seconds == 0 || ttl < seconds) {
				seconds = ttl
			}
		}
	}
	return seconds
}

// imageFromPodTemplate returns an image that a user has put into the pod template, and that overrides the image in
// spec.upgrades. It returns "" if there is none.
func imageFromPodTemplate(session *step.Session, next Upcoming, states *workload.NodeStates) string {
	entry := network.UpgradeEntry(session.Network, next.Name)
	if entry == nil || entry.Image == "" || session.Common.Resume {
		return ""
	}
	isUsable := func(image string) bool {
		return rollout.UpgradeThatOutdates(session.Network, "", image) == nil && checkNotLaterUpgradeImage(session.Network, next.Name, image) == nil
	}
	for _, ordinal := range roster.WithoutFollowers(states.ExpectedNodes()) {
		state := states.ByOrdinal[ordinal]
		if state.IsOutdated && state.TemplateImage != workload.NodeContainer(state.Pod).Image && isUsable(state.TemplateImage) {
			return state.TemplateImage
		}
	}
	return ""
}

// chooseImage returns the image that a run deploys: the requested image, or else the image in spec.upgrades, in the
// status, or in an interrupted run's plan. Once the run holds the lock, the entry in spec.upgrades takes precedence,
// because a user may have corrected it since the request.
func chooseImage(session *step.Session, next Upcoming, image string) (string, error) {
	vnet := session.Network
	entry, record := network.UpgradeEntry(vnet, next.Name), network.UpgradeRecord(vnet, next.Name)
	isUndeclared := entry == nil && record == nil && next.Name != ""
	switch {
	case entry != nil && (image == "" || session.LockHold != nil):
		return entry.Image, nil
	case record != nil && image == "":
		return record.Image, nil
	case isUndeclared && (image != "" || session.LockHold != nil) &&
		hasFutureEntry(vnet, image):
		return "", fault.New(fault.Config, "the chain plans upgrade %q, but spec.upgrades has this image for a plan with another name",
			next.Name).
			WithAdvice("if the image has a handler for %q, rename its entry: %s", next.Name, edit.Network(vnet))
	case !session.Common.Resume:
		return image, nil
	}
	recordedPlan, err := plan.FromStatus(vnet.Status.LastOperation)
	if image, ok := recordedPlan.UndeclaredImage(next.Name); ok || err != nil {
		return image, err
	}
	return "", fault.New(fault.Config, "spec.upgrades has no entry for upgrade %q", next.Name).WithAdvice("run: %s", remedy.UpgradeTo("IMAGE"))
}
