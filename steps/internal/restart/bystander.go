package restart

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file handles bystanders. A trial is the restart of a validator with a new, unverified pod template. During a
// trial, a shared StatefulSet has the strategy OnDelete, so any other pod that is evicted also gets the new
// template. The validator of that pod is a bystander.

// ExtendTrial records a restart (a transition) for each bystander in the consensus set, so that it is verified or
// rolled back before it is jailed. It returns those bystanders.
func (g *Runner) ExtendTrial(ctx context.Context, c *census.Census, batch roster.Ordinals) (roster.Ordinals, error) {
	trial := g.trial(batch)
	if trial == nil || control.Disabled("extend-trial") {
		return nil, nil
	}
	began := c.Taken.Add(-time.Duration(c.Height-trial.Height+1) * c.Interval)
	found := map[int]*v1alpha1.Transition{}
	for _, o := range g.s.WantedNodes() {
		unit := c.Units.Each[o]
		// The last commits still show the signatures of the previous pod, so a pod that has not started needs its own test.
		inSet := c.Get(o) != nil && c.Get(o).Member != nil
		notStarted := unit.Pod != nil && workload.Started(unit.Pod).IsZero()
		unproven := gate.NeverSigned(c, o) || inSet && notStarted
		if unit.Revision != trial.ToRevision || g.Pending(o) != nil {
			continue
		}
		if !unproven || unit.Pod.CreationTimestamp.Time.Before(began) {
			continue
		}
		found[o] = bystanderTransition(trial)
		if blocks := gate.MayMiss(ctx, g.s, c, c.Get(o)); blocks >= 0 {
			found[o].JailHeight = c.Height + blocks
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	return slices.Sorted(maps.Keys(found)), g.Begin(ctx, found)
}

// trial returns the transition of a batch that tries a new revision, or nil.
func (g *Runner) trial(batch roster.Ordinals) *v1alpha1.Transition {
	for _, o := range batch {
		if t := g.Pending(o); transition.RevertibleTrial(t) {
			return t
		}
	}
	return nil
}

// mayHaveHalted reports whether the new template may have halted the chain. That is the case if it has reached
// bystanders, or if the pods that are down do not explain the halt. A batch of one node is suspected only if the
// node has not signed, and no other cause is known.
func (g *Runner) mayHaveHalted(ctx context.Context, batch roster.Ordinals) (bool, error) {
	if g.trial(batch) == nil {
		return false, nil
	}
	spread, err := g.bystanders(ctx, batch)
	if err != nil || len(spread) > 0 || slices.ContainsFunc(batch, g.joined) {
		return err == nil, err
	}
	u, err := g.Units(ctx)
	single := len(batch) == 1
	silentAtHalt := single && g.Last != nil &&
		g.Last.Halted() && gate.NeverSigned(g.Last, batch[0])
	if err != nil || single && !silentAtHalt {
		return false, err
	}
	d, err := g.s.Diagnose(ctx)
	causedBy := func(cause census.Cause) bool { return err == nil && d.Cause == cause }
	if causedBy(census.CauseMissedUpgrade) || single && !causedBy(census.CauseUnknown) {
		return false, nil
	}
	started := g.NodesOf(ctx, nil, batch) // a pod need not become ready on a halted chain
	down := slices.DeleteFunc(slices.Clone(g.s.Wanted), func(o int) bool { return workload.Ready(u.Each[o].Pod) || started[o].Height > 0 })
	return !slices.ContainsFunc(down, batch.Has) && !plan.HoldAThird(g.s.Network, down, g.s.Wanted), nil
}

// joined reports whether a validator's transition is that of a bystander, for which Rollcall deleted no pod.
func (g *Runner) joined(ordinal int) bool {
	t := g.Pending(ordinal)
	return transition.RevertibleTrial(t) && t.Pod == ""
}

// bystanderTransition returns the transition of a trial's bystander.
func bystanderTransition(trial *v1alpha1.Transition) *v1alpha1.Transition {
	return &v1alpha1.Transition{
		Kind: v1alpha1.TransitionRestart, Height: trial.Height,
		FromRevision: trial.FromRevision, ToRevision: trial.ToRevision,
	}
}

// bystanders returns the validators that got a failed trial's revision without a transition, and do
// not sign with it.
func (g *Runner) bystanders(ctx context.Context, failed roster.Ordinals) (found roster.Ordinals, err error) {
	trial := g.trial(failed)
	if trial == nil {
		return nil, nil
	}
	u, err := g.Units(ctx)
	if err != nil {
		return nil, err
	}
	c, _ := g.Census(ctx) // without a census, only readiness is evidence
	untested := c != nil && !slices.ContainsFunc(c.Nodes(), func(v census.Validator) bool {
		return v.Member != nil && u.Each[v.Ordinal].Revision == trial.ToRevision && !gate.NeverSigned(c, v.Ordinal)
	})
	for _, o := range g.s.WantedNodes().And(g.s.Order.Followers()) {
		unit := u.Each[o]
		// A node outside the consensus set has only synced with the revision, and would later be staked or unjailed with it.
		outside := untested && !roster.IsFollower(o) &&
			c.Get(o) != nil && c.Get(o).Member == nil &&
			(!c.Get(o).Elsewhere() || gate.Arriving(g.s, o))
		if unit.Revision == trial.ToRevision && g.Pending(o) == nil &&
			(!workload.Ready(unit.Pod) || gate.NeverSigned(c, o) && !slices.Contains(g.signed, unit.Pod.UID) || outside) {
			found = append(found, o)
		}
	}
	return found, nil
}

// adoptBystanders gives the bystanders of a failed trial a transition, so that they are rolled back with it.
func (g *Runner) adoptBystanders(ctx context.Context, failed roster.Ordinals) (roster.Ordinals, error) {
	found, err := g.bystanders(ctx, failed)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	all := map[int]*v1alpha1.Transition{}
	for _, o := range found {
		all[o] = bystanderTransition(g.trial(failed))
	}
	return found, g.Begin(ctx, all)
}

// noteSigned remembers a pod that was seen to sign. The last commits no longer show that while the restart of a peer
// keeps the pod from voting.
func (g *Runner) noteSigned(v *census.Validator) {
	if v != nil && v.Member != nil &&
		v.Pod != nil && !v.SharesSigner {
		g.signed = append(g.signed, v.Pod.UID)
	}
}
