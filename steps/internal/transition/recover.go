package transition

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// PlanRecovery returns the transitions that restart a chain which is halted at a height. It refuses a
// recovery whose revision or keys are not the intended ones.
func PlanRecovery(ctx context.Context, s *step.Session, u *workload.Units, height int64, image string) (map[int]*v1alpha1.Transition, error) {
	ordinals := plan.Recovered(s.Network, u, s.Wanted)
	if err := plan.RefuseRecovery(s.Network, u, ordinals, image); err != nil {
		return nil, err
	}
	batch := map[int]*v1alpha1.Transition{}
	for _, o := range ordinals {
		t, e := Start(v1alpha1.TransitionRecover, height, u.Each[o]), network.Entry(s.Network, o)
		t.ToRevision, t.Image, t.NoRollback = "", image, true
		// No census may be possible, so the roster stands in for it.
		v := census.Validator{Ordinal: o, Identity: chain.Identity{Address: e.Address}, Record: chain.Record{Status: chain.Status(e.State)}}
		if plan.InSet(*e) {
			v.Member = &chain.Member{Address: e.Address, Power: e.Power}
		}
		if err := intendKey(ctx, s, &census.Census{Units: u}, v, t); err != nil {
			return nil, err
		}
		batch[o] = t
	}
	return batch, nil
}

// Recover records the transitions of a chain whose halt has just been proven, replaces their pods
// together, and waits until the validators sign new blocks. Nothing is rolled back.
func (g *Gate) Recover(ctx context.Context, batch map[int]*v1alpha1.Transition) error {
	ordinals := roster.Ordinals(slices.Sorted(maps.Keys(batch)))
	if height := batch[ordinals[0]].Height; g.passed(ctx, ordinals, height) {
		return fault.New(fault.Refused, "%w any more: it has passed height %d", ErrNotHalted, height).
			Hint("to restart the validators of a running chain, run: kubectl rollcall roll")
	}
	if err := g.Begin(ctx, batch); err != nil {
		return err
	}
	return g.recover(ctx, ordinals, true)
}

// finishRecovery continues the recovery of an earlier run. That run's proof of the halt is out of date.
func (g *Gate) finishRecovery(ctx context.Context, batch roster.Ordinals, u *workload.Units) error {
	unfinished := func(o int) bool { return !u.Each[o].Asked || untouched(u.Each[o], g.pending(o)) }
	if g.prepared(batch) && !slices.ContainsFunc(batch, unfinished) {
		return g.proveRecovery(ctx, batch)
	}
	height, err := g.ProveHalt(ctx)
	if errors.Is(err, ErrNotHalted) {
		return g.recover(ctx, batch, false)
	}
	if err == nil {
		err = g.edit(ctx, batch, func(t *v1alpha1.Transition) { t.Height = max(t.Height, height) })
	}
	if err != nil {
		return err
	}
	return g.recover(ctx, batch, true)
}

// prepared reports whether the pod templates of a recovery are written.
func (g *Gate) prepared(batch roster.Ordinals) bool {
	return slices.ContainsFunc(batch, func(o int) bool { return g.pending(o).ToRevision != "" })
}

func (g *Gate) recover(ctx context.Context, batch roster.Ordinals, halted bool) (err error) {
	if halted {
		if err := g.prepareRecovery(ctx, batch); err != nil {
			return err
		}
		halted = !g.passed(ctx, batch, g.pending(batch[0]).Height)
	}
	if !halted {
		if batch, err = g.spareRunning(ctx, batch); err != nil || len(batch) == 0 {
			return err
		}
	}
	g.s.Log.Info("restarting " + g.names(batch))
	if err := g.recreate(ctx, batch); err != nil {
		return err
	}
	if halted { // last, so that they cannot resume the chain before the others are stopped
		if _, err := g.startMissing(ctx); err != nil {
			return err
		}
	}
	return g.proveRecovery(ctx, batch)
}

// prepareRecovery writes the pod templates, makes the previous revision unreachable, and records
// the revision that each pod must get.
func (g *Gate) prepareRecovery(ctx context.Context, batch roster.Ordinals) error {
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	t := g.pending(batch[0])
	if u, err = g.dropUnasked(ctx, u, batch, t.Image); err != nil {
		return err
	}
	var sets, idle, halting roster.Ordinals
	for _, o := range slices.Sorted(maps.Keys(u.Each)) {
		if unit := u.Each[o]; unit.Image != "" && !unit.Asked && !batch.Has(o) {
			idle = append(idle, o) // a later scale-up needs the image too
		}
	}
	for _, o := range batch {
		if u.Set != nil || u.Each[o].Image != "" {
			sets = append(sets, o)
		}
		if h := u.Each[o].HaltHeight; h > 0 && h != plan.NextHaltHeight(g.s.Network, t.Height) {
			halting = append(halting, o) // its upgrade was cancelled too late for a roll
		}
	}
	if t.Image != "" {
		err = g.s.Workload.SetImage(ctx, sets.And(idle), t.Image, g.s.Change())
	}
	if err == nil {
		err = g.s.Workload.SetHaltHeight(ctx, halting, 0, g.s.Change())
	}
	if err == nil {
		err = g.s.Workload.Pin(ctx, sets, g.s.Change())
	}
	if err == nil {
		u, err = g.Units(ctx)
	}
	if err != nil {
		return err
	}
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, o := range batch {
			t, unit := network.Transition(n, o), u.Each[o]
			if t.ToRevision = unit.Template; unit.Old { // it may have been recreated before the pin
				t.Pod = string(unit.Pod.UID)
			}
			network.SetTransition(n, o, t)
		}
	})
}

// spareRunning ends a recovery for the validators that a chain which has resumed may depend on, and
// for those that only a scale-up may start then. It returns the others.
func (g *Gate) spareRunning(ctx context.Context, batch roster.Ordinals) (rest roster.Ordinals, err error) {
	u, err := g.Units(ctx)
	if err != nil {
		return nil, err
	}
	c, err := g.Census(ctx, batch...)
	if err != nil {
		return nil, err
	}
	prepared := g.prepared(batch)
	rest = slices.DeleteFunc(slices.Clone(batch), func(o int) bool {
		unit, t := u.Each[o], g.pending(o)
		return !prepared || !unit.Asked || untouched(unit, t) && mayVote(c, o, unit, t.Height)
	})
	spared := batch.Without(rest)
	if len(spared) == 0 {
		return rest, nil
	}
	g.s.Event(ctx, network.Warning, "RecoveryIncomplete", "the chain resumed before the recovery restarted "+g.names(spared)+"; deploy a pending pod template with: kubectl rollcall roll")
	return rest, g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, o := range spared {
			network.SetTransition(n, o, nil)
		}
	})
}

// mayVote reports whether a validator may take part in a chain that has resumed after a height. A
// node that has failed at that height can stay ready, but has had no part in the second block after it.
func mayVote(c *census.Census, ordinal int, unit workload.Unit, height int64) bool {
	v := c.Get(ordinal)
	if v == nil || v.Node == nil {
		return workload.Ready(unit.Pod)
	}
	return v.Node.Height > height || workload.Ready(unit.Pod) && c.Height < height+2
}

// startMissing starts the pods of the members that have none, and returns them.
func (g *Gate) startMissing(ctx context.Context) (roster.Ordinals, error) {
	u, err := g.s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := plan.MissingPods(g.s.Network, u, g.s.Wanted)
	if len(missing) == 0 {
		return nil, nil
	}
	if err := plan.RefuseCopy(g.s.Network, u, missing); err != nil {
		return nil, err
	}
	g.s.Log.Info("starting " + g.names(missing))
	_, err = g.s.Workload.Run(ctx, missing.And(u.Asked()), g.s.Change())
	return missing, err
}

// RestoreMembers starts the missing pods of a network whose remaining nodes are too few for a
// census, as after the recreation of a StatefulSet. It returns once a census is possible.
func (g *Gate) RestoreMembers(ctx context.Context) error {
	if _, err := g.ProveHalt(ctx); err != nil {
		if errors.Is(err, ErrNotHalted) { // the scale-up's own checks apply
			return nil
		}
		return err
	}
	started, err := g.startMissing(ctx)
	if err != nil || len(started) == 0 {
		return err
	}
	g.s.Event(ctx, network.Normal, "Scaled", "the chain is halted; started the missing members "+g.names(started))
	pods := NewProof(g.s, g.patience)
	var stuck error
	err = g.s.Wait(ctx, "a synced node", g.patience.ReadyTimeout, g.patience.ReadyPoll, func(ctx context.Context) (bool, string, error) {
		u, err := g.s.Workload.List(ctx)
		if err != nil {
			return false, "", err
		}
		if stuck = pods.Watch(ctx, u, started); stuck == nil {
			_, err = g.Census(ctx)
		}
		return err == nil, "", err
	})
	return errors.Join(stuck, err)
}

// proveRecovery waits for the restarted validators' signatures, and stalls those that give none.
func (g *Gate) proveRecovery(ctx context.Context, batch roster.Ordinals) error {
	height := g.pending(batch[0]).Height
	proven, left, cause := g.prove(ctx, batch, nil)
	if ctx.Err() != nil || cause != nil && !fault.Is(cause, fault.TimedOut) {
		return cause // the next run continues
	}
	if len(proven) > 0 {
		if err := g.complete(ctx, proven, cause == nil); err != nil {
			return err
		}
	}
	switch {
	case len(left) == 0:
		return cause
	case len(proven) > 0 || height > 0 && g.passed(ctx, batch, height):
		return g.Stall(ctx, left, fault.New(fault.TimedOut, "the chain has resumed, but %s did not sign: %w", g.names(left), cause).
			Hint("fix the pod and run kubectl rollcall roll NAME, or replace its data: kubectl rollcall resync NAME"))
	}
	stalled := fault.New(fault.TimedOut, "the chain did not resume, and nothing was rolled back: %w", cause).Hint("find the cause with: kubectl rollcall doctor")
	if d, err := g.s.Diagnose(ctx); err == nil && d.Cause != census.CauseUnknown {
		stalled = fault.New(fault.TimedOut, "the chain did not resume, and nothing was rolled back").Because("%s", d.Message).Hint("%s", d.Next())
	}
	return g.Stall(ctx, left, stalled)
}

// whileRecovering ends the wait of a recovery whose pods keep failing. That the chain is halted is
// no reason: the nodes may need long to replay their last block.
func (p *prover) whileRecovering(ctx context.Context, pulse *step.Pulse) error {
	trouble := p.troubles()
	starting := slices.ContainsFunc(p.left, func(o int) bool { return p.Trouble(o) == "" })
	switch {
	case pulse.Blocks() > 0 && p.upgradeWaits(ctx, pulse):
		return fault.New(fault.TimedOut, "the chain has halted again, and an upgrade is pending")
	case trouble == "" || starting && !p.blind:
		p.stuck = time.Time{}
	case p.stuck.IsZero():
		p.stuck = time.Now()
	case time.Since(p.stuck) > p.patience.TroubleAfter:
		return fault.New(fault.TimedOut, "%s", trouble)
	}
	return nil
}
