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
	// answerLimit is how long the nodes that an earlier run has restarted may be unavailable.
	answerLimit = 2 * time.Minute
	// pollEvery is less than Near, so that the height is not missed.
	pollEvery = 2 * time.Minute
	// longest is more than any vote plans ahead.
	longest = 365 * 24 * time.Hour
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
	err = s.Wait(ctx, "the upgrade height", longest, pollEvery, func(ctx context.Context) (_ step.Outcome, err error) {
		// Days may have passed since the network was read.
		if err := s.Read(ctx); err != nil {
			return step.Outcome{}, err
		}
		// A tool that replaces the object removes the entry; a user who changes it means that.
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
			return step.Outcome{}, unlessNeverAnswered(err, answered || time.Since(start) < answerLimit)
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

// progress describes the wait, given the chain's height at the previous poll. The run holds no lock, so it outlasts a halt.
func (n Next) progress(before int64) string {
	if n.Head != before || n.Head == 0 || n.Interval > pollEvery/2 {
		return n.String()
	}
	return fmt.Sprintf("%s; the chain has produced no block after height %d, and may be halted", n, n.Head)
}

// unlessNeverAnswered makes errNoAnswer final once the run is not patient. A run that has waited for days
// outlasts an outage, but a user who starts one during an outage needs to know that it cannot help.
func unlessNeverAnswered(err error, patient bool) error {
	if patient || !errors.Is(err, errNoAnswer) {
		return err
	}
	return fault.New(fault.Refused, "no synced node responds, and none has halted for the upgrade; its entry stays in spec.upgrades").
		Hint("find the cause with: %s", remedy.Doctor())
}

// AdmittedDraft plans the upgrade as soon as a node responds, and checks what could fail at its height.
func AdmittedDraft(ctx context.Context, s *step.Session, t Target) (p *plan.Plan, err error) {
	err = s.Wait(ctx, "the chain to report its upgrade plan", answerLimit, time.Second, func(ctx context.Context) (_ step.Outcome, err error) {
		if p, err = Draft(ctx, s, t); err == nil {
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
	if err == nil && unset && (s.Held != nil || s.Common.Resume) { // the roll needs the lock
		err = fault.New(fault.Refused, "a node lacks the halt height").Hint("%s, or let reconcile set it", remedy.CommandAgain)
	}
	return err
}

// readmit repeats the admission while the run waits. A user may still remove most obstacles, so they
// only set the condition UpgradeUnprepared. A refused halt height ends the run.
func readmit(ctx context.Context, s *step.Session, u plan.Upgrading, next Next) error {
	u.Upgrade = next.Upgrade
	unset, admitted := Admit(ctx, s, &u)
	reason, message, err := Unprepared(u.Name, u.Height, admitted)
	if err == nil && (reason != "" || !reminded(s.Network) && failedImage(s.Network).Empty()) {
		reason, message = votes{unknown: true}.announce(s, reason, message) // only reconcile reads the votes
		err = RecordUnprepared(ctx, s, reason, message)
	}
	switch {
	case err != nil:
		return err
	case reason == ReasonHaltHeight:
		return admitted
	case admitted != nil:
		s.Log.Warn("the upgrade would fail at its height", "error", admitted)
	case unset:
		return ErrHaltHeightUnset
	}
	return nil
}

// tryImage refuses an image that cannot be pulled, before it enters spec.upgrades. If the height is
// near, only the deployment pulls it.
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
