package transition

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// The limits of the steps rotate and handover, for transitions that another run finishes.
var (
	lastBlockLimit = step.Limit{Blocks: 10, Floor: time.Minute}
	releaseLimit   = step.Limit{Blocks: 40, Floor: 3 * time.Minute}
)

// FinishPending completes or reverts the transitions that earlier runs have left, except those
// that this run's own steps continue. It refuses the run if one remains that is in its way.
// reverted is the error of a restart that it had to roll back.
func FinishPending(ctx context.Context, s *step.Session, p readiness.Patience) (reverted, err error) {
	pending := slices.DeleteFunc(network.InTransition(s.Network), func(o int) bool { return continues(s, o) })
	if len(pending) == 0 || control.Disabled("finish-transitions") {
		return nil, nil
	}
	g := &Gate{s: s, patience: p, inherited: true}
	c, err := g.Census(ctx, pending...)
	if err != nil && !fault.Is(err, fault.Transient) {
		return nil, err
	}
	failures := map[int]error{}
	for _, batch := range batches(s.Network, pending) {
		switch err := g.finish(ctx, c, batch); {
		case err == nil:
		case ctx.Err() != nil || fault.Is(err, fault.LockLost):
			return nil, err
		// An upgrade would ignore the transition, and keep the lock from its repair until the height.
		case s.Common.Operation == operation.Upgrade && fault.Is(err, fault.Transient) && c != nil && !c.Halted():
			return nil, err
		case (errors.Is(err, ErrRolledBack) || errors.Is(err, errPreviousSettings)) && !slices.ContainsFunc(batch, func(o int) bool { return g.pending(o) != nil }):
			reverted = err
		default:
			for _, o := range batch {
				failures[o] = err
			}
		}
	}
	for _, o := range pending {
		if t := g.pending(o); t != nil && blocks(s, c, o, t) {
			return reverted, obstacle(s, o, t, failures[o])
		}
	}
	return reverted, nil
}

// FinishOnceRunning finishes the restarts that a halted chain has kept pending, after a scale-up has
// restored the pods that the chain needs. Their validators miss blocks again from then on.
func FinishOnceRunning(ctx context.Context, s *step.Session, p readiness.Patience) error {
	open := func(o int) bool {
		t := network.Transition(s.Network, o)
		return t != nil && t.Stalled == "" && restartsOnly(t)
	}
	if !slices.ContainsFunc(s.Wanted, open) || control.Disabled("finish-after-halt") {
		return nil
	}
	limit := step.Limit{Blocks: 1, Floor: p.ReadyTimeout}
	err := s.WaitBlocks(ctx, "the chain to resume", limit, p.ReadyPoll, func(_ context.Context, pulse *step.Pulse) (bool, string, error) {
		return pulse.Blocks() > 0 || pulse.Idle(), "a block", nil
	})
	if err == nil {
		_, err = FinishPending(ctx, s, p)
	}
	return err
}

// continues reports whether this run's own steps take over a validator's transition.
func continues(s *step.Session, ordinal int) bool {
	t := network.Transition(s.Network, ordinal)
	if t.Kind == v1alpha1.TransitionUpgrade && s.Common.Operation == operation.Upgrade {
		return true
	}
	if s.Common.Operation == operation.Resync && named(s, ordinal) && !changesKey(t) {
		return !Resynced(s) // damaged data may be why its transition is pending
	}
	op := step.Operation(plan.Finisher(t.Kind))
	return op != operation.Roll && op == s.Common.Operation && !s.Common.Resume && named(s, ordinal)
}

func named(s *step.Session, ordinal int) bool {
	return slices.Contains(s.Common.Names, s.Order.Name(ordinal))
}

// batches groups restarts, which share a deadline; every other transition is finished alone.
func batches(n *v1alpha1.ValidatorNetwork, pending roster.Ordinals) (all []roster.Ordinals) {
	together := map[v1alpha1.TransitionKind]roster.Ordinals{}
	for _, o := range pending {
		if t := network.Transition(n, o); t.Stalled == "" && !changesKey(t) && t.Kind != v1alpha1.TransitionResync {
			together[t.Kind] = append(together[t.Kind], o)
		} else {
			all = append(all, roster.Ordinals{o})
		}
	}
	for _, kind := range []v1alpha1.TransitionKind{v1alpha1.TransitionUpgrade, v1alpha1.TransitionRestart, v1alpha1.TransitionRollback, v1alpha1.TransitionRecover} {
		if len(together[kind]) > 0 {
			all = slices.Insert(all, 0, together[kind])
		}
	}
	return all
}

// finish continues a batch of transitions of one kind. c is nil when no census could be taken.
func (g *Gate) finish(ctx context.Context, c *census.Census, batch roster.Ordinals) error {
	first := batch[0]
	if t := g.pending(first); t.Stalled != "" {
		if c == nil || !plan.Unblocked(c, first, t) {
			return nil
		}
		err := g.edit(ctx, batch, func(t *v1alpha1.Transition) {
			if t.Stalled, t.JailHeight = "", 0; t.Kind == v1alpha1.TransitionRollback {
				t.Kind, t.NoRollback = v1alpha1.TransitionRestart, true // a user has chosen what runs
			}
			if t.Kind == v1alpha1.TransitionResync { // its request was withdrawn, and the node works
				t.Kind, t.Resync, t.FromRevision = v1alpha1.TransitionRestart, nil, t.ToRevision
			}
			t.NoRollback = t.NoRollback || changesKey(t)
		})
		if err != nil {
			return err
		}
	}
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	t := g.pending(first)
	g.s.Log.Info("finishing the "+plan.Noun(t.Kind)+" of "+g.names(batch), "since", t.Height)
	if unit := u.Each[first]; len(batch) == 1 && !unit.Asked && unit.Pod == nil && c != nil && plan.Unblocked(c, first, t) && (t.Resync == nil || t.Resync.Home == "" || !g.s.Wanted.Has(first)) {
		return g.drop(ctx, first) // the validator was removed
	}
	switch t.Kind {
	case v1alpha1.TransitionRollback:
		return g.rollBack(ctx, batch, errors.New("an earlier run found that the new pod did not sign"))
	case v1alpha1.TransitionRotate:
		if _, err := g.RotateOnChain(ctx, first, lastBlockLimit); err != nil || g.pending(first) == nil {
			return err
		}
		return g.RotatePod(ctx, first)
	case v1alpha1.TransitionHandover:
		return g.finishHandover(ctx, first, u.Each[first])
	case v1alpha1.TransitionResync:
		return g.finishResync(ctx, first, u.Each[first])
	case v1alpha1.TransitionRecover:
		return g.finishRecovery(ctx, batch, u)
	}
	var started roster.Ordinals
	for _, o := range batch {
		switch {
		case t.Kind == v1alpha1.TransitionUpgrade && plan.PodPredates(g.s.Network, u.Each[o]) != nil: // only an upgrade replaces it
		case !untouched(u.Each[o], g.pending(o)):
			started = append(started, o)
		case t.Kind == v1alpha1.TransitionRestart:
			if err := g.drop(ctx, o); err != nil {
				return err
			}
		}
	}
	if len(started) == 0 {
		return nil
	}
	return g.conclude(ctx, started, nil)
}

func (g *Gate) finishHandover(ctx context.Context, ordinal int, unit workload.Unit) error {
	t := g.pending(ordinal)
	switch {
	case untouched(unit, t) && t.Side == plan.In: // the check that the key is silent is out of date
		return g.Stall(ctx, roster.Ordinals{ordinal}, fault.New(fault.Refused, "%s has not been restarted with its key", g.s.Order.Title(ordinal)).
			Hint("run: kubectl rollcall handover %s --in --floor %d", g.s.Order.Name(ordinal), t.MinSigningHeight))
	case untouched(unit, t): // it still signs, and no user is there to start the new signer
		return g.drop(ctx, ordinal)
	case t.MinSigningHeight == 0:
		if _, err := g.ReleaseKey(ctx, ordinal, releaseLimit, func(*v1alpha1.ValidatorNetwork, int64) {}); err != nil || t.Side == plan.Out {
			return err
		}
	}
	return g.AwaitSigner(ctx, ordinal)
}

// blocks reports whether a transition that remains is in the way of this run.
func blocks(s *step.Session, c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	op := s.Common.Operation
	switch {
	case op == operation.Upgrade: // the chain halts for it in any case
		return false
	case s.Common.Resume:
		return true
	case !s.Wanted.Has(ordinal), op == operation.ScaleDown, op == operation.Remove: // a silent validator keeps no other from leaving
		return false
	case op == operation.Unjail:
		return named(s, ordinal)
	case op == operation.ScaleUp, op == operation.Replace: // on a halted chain they bring missing pods back
		return c != nil && !c.Halted() && (t.Stalled != "" || t.Kind != v1alpha1.TransitionRestart)
	case op == operation.Roll && named(s, ordinal): // its restart supersedes the transition, but would leave a resync's request behind
		return t.Kind == v1alpha1.TransitionResync && t.Stalled == ""
	case op == operation.Resync: // one at a time; the gate checks that the chain can spare its validator
		return t.Kind == v1alpha1.TransitionResync || named(s, ordinal)
	case op == operation.Handover && named(s, ordinal) && restartsOnly(t) && t.Stalled != "": // the pod may lack only a signer
		return false
	}
	return op != operation.Roll || len(s.Common.Names) > 0 || plan.Finisher(t.Kind) != operation.Roll
}

// obstacle is the error for a transition that is in the way of this run.
func obstacle(s *step.Session, ordinal int, t *v1alpha1.Transition, failure error) error {
	code := fault.Refused
	if s.Common.Resume {
		code = fault.TimedOut
	}
	what := plan.Noun(t.Kind) + " of " + s.Order.Title(ordinal)
	switch {
	case fault.Is(failure, fault.Transient):
		return fault.New(fault.Transient, "the %s is unfinished: %w", what, failure)
	case t.Stalled != "":
		return fault.New(code, "the %s is unfinished: %s", what, t.Stalled)
	case failure != nil:
		return fault.New(code, "the %s is unfinished: %w", what, failure)
	}
	return fault.New(code, "the %s is unfinished", what).Hint("run: kubectl rollcall %s", plan.Finisher(t.Kind))
}
