// Package awaitheight is the step that adds an upgrade to spec.upgrades and waits for its height.
// It waits without the lock, because the height may be days away.
//
// It checks the plan, the permissions and the Secrets before it adds the entry. From then on the
// watcher and the reconcile CronJob carry out the upgrade if this run is lost. When the step
// succeeds, the upgrade is near or has started. It follows a plan whose height changes, and fails
// when the chain cancels or renames the plan.
//
// For an upgrade at a halt height, the run first restarts the validators with that setting, as a
// roll does. The step does not check that external validators halt there too.
package awaitheight

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/upgrade"
)

// Config of the step.
type Config struct {
	step.Common
	Target
}

// Target is the image of an upgrade, and its expected height.
type Target struct {
	Image      string `desc:"upgrade and recover only: image of the new binary; if empty, the image in the pod template is used"`
	Height     int    `desc:"upgrade only: height at which the upgrade must be planned when the run starts; if empty, any height is accepted"`
	HaltHeight int    `split_words:"true" desc:"upgrade only: for an upgrade without a vote, the first block that the new binary executes"`
}

// Step is await-height.
var Step = step.New("await-height", "add the upgrade to spec.upgrades, and wait until its height is near", await, step.Looking, step.IdleInDryRun("not waiting for the upgrade height"))

const (
	// answerLimit is how long the nodes that an earlier run has restarted may be unavailable.
	answerLimit = 2 * time.Minute
	// pollEvery is less than upgrade.Near, so that the height is not missed.
	pollEvery = 2 * time.Minute
	// longest is more than any vote plans ahead.
	longest = 365 * 24 * time.Hour
)

func await(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := Planned(ctx, s, c.Target)
	if err != nil {
		return step.Result{}, err
	}
	if err := p.Write(s.Out); err != nil {
		return step.Result{}, fmt.Errorf("write plan: %w", err)
	}
	u := p.Rolling.Upgrade
	entry, next := v1alpha1.UpgradeSpec{Name: u.Name, Image: u.Requested, HaltHeight: haltHeightOf(s, u.Name)}, Next{Upgrade: u.Upgrade}
	if err := tryImage(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	added := false
	err = s.Wait(ctx, "the upgrade height", longest, pollEvery, func(ctx context.Context) (_ bool, _ string, err error) {
		// Days may have passed since the network was read.
		if err := s.Read(ctx); err != nil {
			return false, "", err
		}
		// A tool that replaces the object removes the entry; a user who changes it means that.
		if entry.Name != "" && (!added || network.UpgradeEntry(s.Network, entry.Name) == nil) {
			if s.Network, err = s.Store.SetUpgradeEntry(ctx, entry); err != nil {
				return false, "", err
			}
			added = true
		}
		if err := s.Choose(ctx, network.Facts{}); err != nil {
			return false, "", err
		}
		if err := next.follow(ctx, s); err != nil {
			return false, "", err
		}
		if !s.Common.Resume && next.Away() > 0 {
			if err := readmit(ctx, s, *u, next); err != nil {
				return false, "", err
			}
		}
		if next.Away() > upgrade.Near && s.Common.Resume {
			return false, "", fault.New(fault.Refused, "%s is not near; reconcile starts another run in time", next)
		}
		return next.Away() <= upgrade.Near, next.String(), nil
	})
	return step.Result{Message: next.String()}, err
}

// Planned plans the upgrade as soon as a node responds, and checks what could fail at its height.
func Planned(ctx context.Context, s *step.Session, t Target) (p *plan.Plan, err error) {
	err = s.Wait(ctx, "the chain to report its upgrade plan", answerLimit, time.Second, func(ctx context.Context) (_ bool, _ string, err error) {
		if p, err = Plan(ctx, s, t); err == nil {
			err = admit(ctx, s, p)
		}
		return err == nil, "", err
	})
	return p, err
}

// admit refuses an upgrade that would fail at its height. Once the chain has halted, refusing
// would only keep it halted.
func admit(ctx context.Context, s *step.Session, p *plan.Plan) error {
	if p.Takes == "" {
		return nil
	}
	unset, err := upgrade.Admit(ctx, s, p.Rolling.Upgrade)
	if err == nil && unset && (s.Held != nil || s.Common.Resume) { // the roll needs the lock
		err = fault.New(fault.Refused, "a node lacks the halt height").Hint("run the command again, or let reconcile set it")
	}
	return err
}

// readmit repeats the admission while the run waits. A user may still remove most obstacles, so they
// only set the condition UpgradeUnprepared. A refused halt height ends the run.
func readmit(ctx context.Context, s *step.Session, u plan.Upgrading, next Next) error {
	u.Upgrade = next.Upgrade
	unset, admitted := upgrade.Admit(ctx, s, &u)
	reason, message, err := upgrade.Unprepared(u.Name, u.Height, admitted)
	if err == nil {
		err = upgrade.RecordUnprepared(ctx, s, reason, message)
	}
	switch {
	case err != nil:
		return err
	case reason == upgrade.ReasonHaltHeight:
		return admitted
	case reason != "":
		s.Log.Warn("the upgrade would fail at its height", "error", step.Line(admitted))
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
	away := upgrade.Away(u.Height, p.Height, interval)
	if s.Common.Resume || u.Itself || away <= upgrade.Near {
		return nil
	}
	units, err := s.Workload.List(ctx)
	if err != nil {
		return err
	}
	return transition.NewGate(s, readiness.Patience{}).PullBefore(ctx, units, p.Rolling.Ordinals, u.Requested, upgrade.Near/2)
}
