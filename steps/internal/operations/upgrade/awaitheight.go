package upgrade

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
)

const (
	// responseTimeout is how long the nodes that an earlier run has restarted may be unavailable.
	responseTimeout = 2 * time.Minute
	// heightPollInterval is shorter than Near, so that the run takes the lock before the height.
	heightPollInterval = 2 * time.Minute
	// maxHeightWait exceeds the time from any proposal to its upgrade.
	maxHeightWait = 365 * 24 * time.Hour
)

// AwaitHeight adds the upgrade to spec.upgrades, and waits without the lock until its height is near.
func AwaitHeight(ctx context.Context, s *step.Session, t Target) (step.Result, error) {
	p, err := AdmittedDraft(ctx, s, t)
	if err != nil {
		recordRefusal(ctx, s, err)
		return step.Result{}, err
	}
	if err := s.PrintPlan(p); err != nil {
		return step.Result{}, err
	}
	u := p.Rolling.Upgrade
	entry, next := v1alpha1.UpgradeSpec{Name: u.Name, Image: u.Requested, HaltHeight: haltHeightOf(s, u.Name)}, Next{Upgrade: u.Upgrade}
	if err := tryImage(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	added, answered, start := false, false, time.Now()
	err = s.Wait(ctx, "the upgrade height", maxHeightWait, heightPollInterval, func(ctx context.Context) (_ step.Outcome, err error) {
		// Days may have passed since the network was read.
		if err := s.Read(ctx); err != nil {
			return step.Outcome{}, err
		}
		// Add the entry again if a tool has replaced the object and removed it. Keep an entry that a user has edited.
		if entry.Name != "" && (!added || network.UpgradeEntry(s.Network, entry.Name) == nil) {
			if s.Network, err = s.Store.SetUpgradeEntry(ctx, entry); err != nil {
				return step.Outcome{}, err
			}
			added = true
		}
		if err := s.Choose(ctx, network.Facts{}); err != nil {
			return step.Outcome{}, err
		}
		before := next.Head
		if err := next.follow(ctx, s); err != nil {
			return step.Outcome{}, finalIfNoResponse(err, answered || time.Since(start) < responseTimeout)
		}
		answered = true
		if !s.Common.Resume && next.Away() > 0 {
			if err := readmit(ctx, s, *u, next); err != nil {
				return step.Outcome{}, err
			}
		}
		if next.Away() > Near && s.Common.Resume {
			return step.Outcome{}, fault.New(fault.Refused, "%s is not near; reconcile starts another run in time", next)
		}
		return step.DoneIf(next.Away() <= Near, next.progress(before)), nil
	})
	return step.Result{Message: next.String()}, err
}

// progress describes the wait, given the chain's height at the previous poll. A halt is only reported: the run holds
// no lock, so it can keep waiting.
func (n Next) progress(before int64) string {
	if n.Head != before || n.Head == 0 || n.Interval > heightPollInterval/2 {
		return n.String()
	}
	return fmt.Sprintf("%s; the chain has produced no block after height %d, and may be halted", n, n.Head)
}

// finalIfNoResponse turns errNoResponse into a final error, unless keepWaiting is true. A run that has waited for
// days must survive an outage. A user who starts a run during an outage must learn that it cannot help.
func finalIfNoResponse(err error, keepWaiting bool) error {
	if keepWaiting || !errors.Is(err, errNoResponse) {
		return err
	}
	return fault.New(fault.Refused, "no synced node responds, and none has halted for the upgrade; its entry stays in spec.upgrades").
		Hint("find the cause with: %s", remedy.Doctor())
}

// AdmittedDraft plans the upgrade as soon as a node responds, and checks what could fail at its height.
func AdmittedDraft(ctx context.Context, s *step.Session, t Target) (p *plan.Plan, err error) {
	err = s.Wait(ctx, "the chain to report its upgrade plan",
		responseTimeout, time.Second, func(ctx context.Context) (_ step.Outcome, err error) {
			p, err = Draft(ctx, s, t)
			if err == nil {
				err = admitPlan(ctx, s, p)
			}
			return step.Done(), err
		})
	return p, err
}

// admitPlan refuses an upgrade that would fail at its height. Once the chain has halted, refusing
// would only keep it halted.
func admitPlan(ctx context.Context, s *step.Session, p *plan.Plan) error {
	if p.Takes == "" {
		return nil
	}
	unset, err := Admit(ctx, s, p.Rolling.Upgrade)
	cannotRoll := s.Held != nil || s.Common.Resume // the rolling restart that sets it needs the lock
	if err == nil && unset && cannotRoll {
		err = fault.New(fault.Refused, "a node lacks the halt height").Hint("%s, or let reconcile set it", remedy.CommandAgain)
	}
	return err
}

// readmit repeats the checks of Admit while the run waits. A user can still fix most problems, so they only set the
// condition UpgradeUnprepared. A refused halt height ends the run.
func readmit(ctx context.Context, s *step.Session, u plan.Upgrading, next Next) error {
	u.Upgrade = next.Upgrade
	unset, admitErr := Admit(ctx, s, &u)
	reason, message, err := Unprepared(u.Name, u.Height, admitErr)
	ownsCondition := !hasCosmovisorReminder(s.Network) && failedImage(s.Network).Empty() // otherwise only reconcile may clear it
	if err == nil && (reason != "" || ownsCondition) {
		reason, message = votes{unknown: true}.announce(s, reason, message) // only reconcile reads the votes
		err = RecordUnprepared(ctx, s, reason, message)
	}
	switch {
	case err != nil:
		return err
	case reason == ReasonHaltHeight:
		return admitErr
	case admitErr != nil:
		s.Log.Warn("the upgrade would fail at its height", "error", admitErr)
	case unset:
		return ErrHaltHeightUnset
	}
	return nil
}

// tryImage refuses an image that cannot be pulled, before it is added to spec.upgrades. If the height is near, the
// pull is left to the run that replaces the pods.
func tryImage(ctx context.Context, s *step.Session, p *plan.Plan) error {
	u := p.Rolling.Upgrade
	interval, _ := time.ParseDuration(p.Interval) // 0 if it is unknown
	away := Away(u.Height, p.Height, interval)
	if s.Common.Resume || u.Itself || away <= Near {
		return nil
	}
	units, err := s.Workload.List(ctx)
	if err != nil {
		return err
	}
	return imagepull.BeforeHalt(ctx, s, units, p.Rolling.Ordinals, u.Requested, Near/2)
}
