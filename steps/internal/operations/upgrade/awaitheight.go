package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

// This file implements the first step of an upgrade, which may last for days: it waits until the upgrade's height is
// imminent. The step does not hold the network's lock, so that other operations can run meanwhile.
// Session.Common.Resume is true in a run that the periodic reconciliation has started, rather than a user.

const (
	// responseTimeout is how long to wait for a first response from the chain nodes, which an earlier run may just have
	// restarted.
	responseTimeout = 2 * time.Minute
	// heightPollInterval is shorter than plan.ImminentWithin, so that the run takes the lock before the height.
	heightPollInterval = 2 * time.Minute
	// firstBlockTimeout is how long a run that starts on a halted chain waits for the halt to end.
	firstBlockTimeout = 15 * time.Minute
	// maxHeightWait is effectively unlimited: it is longer than the time between any proposal and its upgrade.
	maxHeightWait = 365 * 24 * time.Hour
)

// AwaitHeight adds the upgrade to spec.upgrades, and waits until its height is imminent.
func AwaitHeight(ctx context.Context, session *step.Session, target Target) (step.Result, error) {
	upgradePlan, err := DraftAndCheck(ctx, session, target)
	if err != nil {
		recordRefusal(ctx, session, err)
		return step.Result{}, err
	}
	if err := session.PrintPlan(upgradePlan); err != nil {
		return step.Result{}, err
	}
	upgrading := upgradePlan.RollingRestart.Upgrade
	entry, next := v1alpha1.UpgradeSpec{Name: upgrading.Name, Image: upgrading.RequestedImage, HaltHeight: haltheight.OfUpgrade(session, upgrading.Name)},
		Upcoming{Upgrade: upgrading.Upgrade}
	if err := pullImageEarly(ctx, session, upgradePlan); err != nil {
		return step.Result{}, err
	}
	entryAdded, nodeHasResponded, start := false, false, time.Now()
	var firstHead int64
	err = session.Wait(ctx, "the upgrade height", maxHeightWait, heightPollInterval, func(ctx context.Context) (_ step.PollResult, err error) {
		// Days may have passed since the network was read.
		if err := session.ReadNetwork(ctx); err != nil {
			return step.PollResult{}, err
		}
		// The first poll writes the entry. Later polls leave an existing entry alone, because a user may have edited
		// it. They only restore a missing entry, for example after a tool has replaced the ValidatorNetwork.
		if entry.Name != "" && (!entryAdded || network.UpgradeEntry(session.Network, entry.Name) == nil) {
			if session.Network, err = session.Store.SetUpgradeEntry(ctx, entry); err != nil {
				return step.PollResult{}, err
			}
			entryAdded = true
		}
		if err := session.SelectValidators(ctx, network.CountInputs{}); err != nil {
			return step.PollResult{}, err
		}
		previousHead := next.Head
		if err := next.refreshHeight(ctx, session); err != nil {
			return step.PollResult{}, finalIfNoResponse(err, nodeHasResponded || time.Since(start) < responseTimeout)
		}
		nodeHasResponded, firstHead = true, cmp.Or(firstHead, next.Head)
		if !session.Common.Resume && next.Away() > 0 {
			if err := recheckFeasible(ctx, session, *upgrading, next); err != nil {
				return step.PollResult{}, err
			}
		}
		if next.Away() > plan.ImminentWithin && session.Common.Resume {
			return step.PollResult{}, fault.New(fault.Refused, "%s is not near; reconcile starts another run in time", next)
		}
		return next.pollResult(ctx, session, previousHead, next.Head == firstHead && time.Since(start) > firstBlockTimeout)
	})
	return step.Result{Message: next.String()}, err
}

// pollResult ends the wait once the height is imminent. It also ends the wait on a chain that has been halted since the
// run began, so that the user learns that an upgrade cannot end that halt. An idle chain is not halted.
func (u Upcoming) pollResult(ctx context.Context, session *step.Session, previousHead int64, isFirstBlockOverdue bool) (step.PollResult, error) {
	if u.Away() <= plan.ImminentWithin {
		return step.Done(), nil
	}
	if isFirstBlockOverdue {
		observed, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
		if err == nil && observed.IsHalted() { // after an error, the next poll checks again
			return step.PollResult{}, fault.New(fault.Refused, "the chain is halted at height %d, before upgrade %q; its entry stays in spec.upgrades",
				observed.Height, u.Name).WithAdvice("find the cause with %s; once the chain produces blocks, %s", remedy.Doctor(), remedy.RunCommandAgain)
		}
	}
	return step.Waiting(u.describeProgress(previousHead)), nil
}

// describeProgress describes the wait, given the chain's height at the previous poll. A halt that begins during the wait is
// mentioned, but does not end the wait, because this step holds no lock and so blocks no repair.
func (u Upcoming) describeProgress(previousHead int64) string {
	if u.Head != previousHead || u.Head == 0 || u.Interval > heightPollInterval/2 {
		return u.String()
	}
	return fmt.Sprintf("%s; the chain has produced no block after height %d, and may be halted", u, u.Head)
}

// finalIfNoResponse turns the retryable errNoResponse into a final error, unless keepWaiting is true. A run that has
// waited for days must survive an outage of the nodes. A run that starts during an outage should fail instead, so that
// the user learns that an upgrade cannot end the outage.
func finalIfNoResponse(err error, keepWaiting bool) error {
	if keepWaiting || !errors.Is(err, errNoResponse) {
		return err
	}
	return fault.New(fault.Refused, "no synced node responds, and none has halted for the upgrade; its entry stays in spec.upgrades").
		WithAdvice("find the cause with: %s", remedy.Doctor())
}

// DraftAndCheck plans the upgrade as soon as a node responds, and checks what could fail at the upgrade's height.
func DraftAndCheck(ctx context.Context, session *step.Session, target Target) (upgradePlan *plan.Plan, err error) {
	err = session.Wait(ctx, "the chain to report its upgrade plan",
		responseTimeout, time.Second, func(ctx context.Context) (_ step.PollResult, err error) {
			upgradePlan, err = Draft(ctx, session, target)
			if err == nil {
				err = checkPlanFeasible(ctx, session, upgradePlan)
			}
			return step.Done(), err
		})
	return upgradePlan, err
}

// checkPlanFeasible returns an error if an upgrade would fail at its height. It checks nothing once the chain has
// halted, because an error would only keep the chain halted.
func checkPlanFeasible(ctx context.Context, session *step.Session, upgradePlan *plan.Plan) error {
	heightReached := upgradePlan.EstimatedDuration == "" // a plan has a time estimate only before the height
	if heightReached {
		return nil
	}
	haltHeightMissing, err := CheckFeasible(ctx, session, upgradePlan.RollingRestart.Upgrade)
	// Only a user's run that does not hold the lock yet can start the rolling restart that sets the halt height.
	cannotRoll := session.LockHold != nil || session.Common.Resume
	if err == nil && haltHeightMissing && cannotRoll {
		err = fault.New(fault.Refused, "a node lacks the halt height").WithAdvice("%s, or let reconcile set it", remedy.RunCommandAgain)
	}
	return err
}

// recheckFeasible repeats CheckFeasible while the run waits. A user can still fix most problems, so they only set the
// condition UpgradeUnprepared. A rejected halt height ends the run. If a node still lacks the halt height, it returns
// ErrHaltHeightUnset.
func recheckFeasible(ctx context.Context, session *step.Session, upgrading plan.Upgrade, next Upcoming) error {
	upgrading.Upgrade = next.Upgrade
	haltHeightMissing, checkErr := CheckFeasible(ctx, session, &upgrading)
	reason, message, err := UnpreparedReason(upgrading.Name, upgrading.Height, checkErr)
	// The condition may hold a reminder about Cosmovisor, or report a failed image test. Only the reconciliation checks
	// those two things, so this step must not clear such a condition.
	mayClearCondition := !hasCosmovisorReminder(session.Network) && imageFailureMessage(session.Network).IsEmpty()
	if err == nil && (reason != "" || mayClearCondition) {
		// This step does not query the proposals, so treat them as unknown. That keeps an existing warning about a
		// proposal.
		reason, message = openProposals{queryFailed: true}.unpreparedReason(session, reason, message)
		err = RecordUnprepared(ctx, session, reason, message)
	}
	switch {
	case err != nil:
		return err
	case reason == v1alpha1.ReasonHaltHeightRefused:
		return checkErr
	case checkErr != nil:
		session.Log.Warn("the upgrade would fail at its height", "error", checkErr)
	case haltHeightMissing:
		return ErrHaltHeightUnset
	}
	return nil
}

// pullImageEarly returns an error if the image cannot be pulled. It runs before the image is added to spec.upgrades. If
// the height is imminent, the pull is left to the step that replaces the pods.
func pullImageEarly(ctx context.Context, session *step.Session, upgradePlan *plan.Plan) error {
	upgrading := upgradePlan.RollingRestart.Upgrade
	interval, _ := time.ParseDuration(upgradePlan.Interval) // 0 if it is unknown
	timeLeft := plan.TimeUntilHeight(upgrading.Height, upgradePlan.Height, interval)
	if session.Common.Resume || upgrading.SwitchesInPlace || timeLeft <= plan.ImminentWithin {
		return nil
	}
	states, err := session.Workload.List(ctx)
	if err != nil {
		return err
	}
	return imagepull.PullForHaltedRestart(ctx, session, states, upgradePlan.RollingRestart.Ordinals, upgrading.RequestedImage, plan.ImminentWithin/2)
}
