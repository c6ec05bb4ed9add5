// Package pending finishes the transitions that earlier runs have left, and decides which of the remaining
// transitions block an operation.
//
// A transition is an unfinished change to one node, such as a restart, a key rotation or a resync. It is recorded in
// the ValidatorNetwork's status. A stalled transition needs manual intervention.
package pending

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Finisher continues a batch of transitions of one kind, which an earlier run has left. u holds the workloads, with
// their rollouts paused. A transition that it leaves pending may block the run.
type Finisher func(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error

// Finishers has the Finisher of each kind of transition.
type Finishers map[v1alpha1.TransitionKind]Finisher

// Finish completes or reverts the transitions that earlier runs have left, except those that this
// run's own steps take over. It refuses the run if a transition remains that blocks it. reverted is
// the error of a restart that it had to roll back.
func (f Finishers) Finish(ctx context.Context, s *step.Session, p readiness.Patience) (reverted, err error) {
	rule := ruleOf(s.Common.Operation)
	pending := slices.DeleteFunc(network.InTransition(s.Network), func(o int) bool { return rule.takesOver(situationOf(s, nil, o)) })
	if len(pending) == 0 || control.Disabled("finish-transitions") {
		return nil, nil
	}
	g := restart.New(s, p)
	g.Inherited = true
	defer s.Focus(nil)()
	c, err := g.Census(ctx, pending...)
	if err != nil && !fault.Is(err, fault.Transient) {
		return nil, err
	}
	failures := map[int]error{}
	due := slices.DeleteFunc(slices.Clone(pending), func(o int) bool { return rule.postpones(c, o, g.Pending(o)) })
	for _, batch := range batches(s.Network, readable(c, due, failures)) {
		switch err := f.finishBatch(ctx, s, g, c, batch); {
		case err == nil:
		case ctx.Err() != nil || fault.Is(err, fault.LockLost):
			return nil, err
		case rule.retriesFirst && fault.Is(err, fault.Transient) && producesBlocks(c):
			return nil, err
		case wasReverted(g, batch, err):
			reverted = err
		default:
			for _, o := range batch {
				failures[o] = err
			}
		}
	}
	for _, o := range pending {
		if t := g.Pending(o); t != nil && rule.blocks(situationOf(s, c, o)) {
			return reverted, obstacle(s, o, t, failures[o])
		}
	}
	return reverted, nil
}

// RefuseStalled is Finish for a dry run. It returns the refusal for a transition that no run could
// finish without a user.
func RefuseStalled(ctx context.Context, s *step.Session) error {
	rule := ruleOf(s.Common.Operation)
	stalled := slices.DeleteFunc(network.InTransition(s.Network), func(o int) bool {
		return network.Transition(s.Network, o).Stalled == "" || rule.takesOver(situationOf(s, nil, o))
	})
	if len(stalled) == 0 {
		return nil
	}
	c, err := gate.New(s, readiness.Patience{}).Census(ctx, stalled...)
	if err != nil && !fault.Is(err, fault.Transient) {
		return err
	}
	for _, o := range stalled {
		if t := network.Transition(s.Network, o); (c == nil || !plan.Unblocked(c, o, t)) && rule.blocks(situationOf(s, c, o)) {
			return obstacle(s, o, t, nil)
		}
	}
	return nil
}

// readable returns the validators whose cluster responds, and adds the cause for the others to failures.
func readable(c *census.Census, pending roster.Ordinals, failures map[int]error) roster.Ordinals {
	if c == nil {
		return pending
	}
	for _, o := range c.Units.Unknown() {
		failures[o] = c.Units.Each[o].Unknown
	}
	return pending.Without(c.Units.Unknown())
}

// wasReverted reports whether a batch has ended with its previous revision or settings.
func wasReverted(g *restart.Runner, batch roster.Ordinals, err error) bool {
	reverted := errors.Is(err, restart.ErrRolledBack) || errors.Is(err, gate.ErrPreviousSettings)
	return reverted && !slices.ContainsFunc(batch, func(o int) bool { return g.Pending(o) != nil })
}

// FinishOnceRunning finishes the restarts that stayed pending because the chain was halted. It follows a scale-up
// that has restored the pods that the chain needs, because the restarted validators miss blocks once the chain
// resumes.
func (f Finishers) FinishOnceRunning(ctx context.Context, s *step.Session, p readiness.Patience) error {
	open := func(o int) bool {
		t := network.Transition(s.Network, o)
		return t != nil && t.Stalled == "" && transition.Of(t).RestartsOnly()
	}
	if !slices.ContainsFunc(s.WantedNodes(), open) || control.Disabled("finish-after-halt") {
		return nil
	}
	limit := step.Limit{Blocks: 1, Floor: p.ReadyTimeout}
	err := s.WaitBlocks(ctx, "the chain to resume", limit, p.ReadyPoll, func(_ context.Context, pulse *step.Pulse) (step.Outcome, error) {
		return step.DoneIf(pulse.Blocks() > 0 || pulse.Idle(), "a block"), nil
	})
	if err == nil {
		_, err = f.Finish(ctx, s, p)
	}
	return err
}

// batches groups the transitions, most urgent first. Restarts of the same urgency form one batch, because they race
// the same jail deadline. Every other transition is finished alone.
func batches(n *v1alpha1.ValidatorNetwork, pending roster.Ordinals) (found []roster.Ordinals) {
	byUrgency := map[int]roster.Ordinals{}
	for _, o := range pending {
		t := network.Transition(n, o)
		if urgency := transition.Of(t).Urgency; t.Stalled == "" && urgency > 0 {
			byUrgency[urgency] = append(byUrgency[urgency], o)
		} else {
			found = append(found, roster.Ordinals{o})
		}
	}
	for _, urgency := range slices.Sorted(maps.Keys(byUrgency)) {
		found = slices.Insert(found, 0, byUrgency[urgency])
	}
	return found
}

// finishBatch continues transitions of one kind. c is the snapshot of the chain, or nil if no node responded.
func (f Finishers) finishBatch(ctx context.Context, s *step.Session, g *restart.Runner, c *census.Census, batch roster.Ordinals) error {
	defer s.Focus(batch)()
	first := batch[0]
	if t := g.Pending(first); t.Stalled != "" {
		if c == nil || !plan.Unblocked(c, first, t) {
			return nil
		}
		if plan.Obsolete(c, first, t) {
			return g.Drop(ctx, first)
		}
		if err := g.Edit(ctx, batch, reopen); err != nil {
			return err
		}
	}
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	t := g.Pending(first)
	s.Log.Info("finishing the "+transition.Of(t).Noun+" of "+g.Names(batch), "since", t.Height)
	if len(batch) == 1 && wasRemoved(s, c, first, u.Each[first], t) {
		return g.Drop(ctx, first)
	}
	finish, known := f[t.Kind]
	if !known { // a later release has recorded it
		finish = f[v1alpha1.TransitionRestart]
	}
	return finish(ctx, s, g, batch, u)
}

// reopen clears the stall of a transition whose validator works again, so that it can be verified.
func reopen(t *v1alpha1.Transition) {
	t.Stalled, t.JailHeight = "", 0
	if t.Before != nil { // a user may have replaced the data, which must not count as a loss in the restart
		t.Before.DataHeight = 0
	}
	// A stalled rollback or resync continues as a plain restart. A user has since chosen the revision, and the resync
	// request was withdrawn.
	if kind := transition.Of(t); kind.Returns || kind.ReplacesData {
		transition.Become(t, v1alpha1.TransitionRestart)
	}
	t.NoRollback = t.NoRollback || transition.Of(t).ChangesKey
}

// wasRemoved reports whether the validator of a transition has left the network.
func wasRemoved(s *step.Session, c *census.Census, ordinal int, unit workload.Unit, t *v1alpha1.Transition) bool {
	gone := !unit.Asked && unit.Pod == nil
	stoppedForJob := t.Resync != nil && t.Resync.Home != "" && (s.WantedNodes().Has(ordinal) || roster.IsFollower(ordinal))
	return gone && !stoppedForJob && c != nil && plan.Unblocked(c, ordinal, t)
}

// obstacle is the error for a transition that blocks this run.
func obstacle(s *step.Session, ordinal int, t *v1alpha1.Transition, failure error) error {
	code := fault.Refused
	if s.Common.Resume {
		code = fault.TimedOut
	}
	what := transition.Of(t).Noun + " of " + s.Order.Title(ordinal)
	switch {
	case fault.Is(failure, fault.Transient):
		return fault.New(fault.Transient, "the %s is unfinished", what).Wrap(failure)
	case t.Stalled != "":
		return fault.New(code, "the %s is unfinished: %s", what, network.Advice(s.Network, t.Stalled))
	case failure != nil:
		return fault.New(code, "the %s is unfinished", what).Wrap(failure)
	}
	return fault.New(code, "the %s is unfinished", what).Hint("run: %s", plan.FinishCommand(t.Kind, s.Order.Name(ordinal)))
}
