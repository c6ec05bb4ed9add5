package upgrade

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file writes an upgrade's image into the pod templates. Package rollout decides on the changes.

// planTemplates returns the changes that write the image, and that keep recreated pods from getting the previous
// revision.
func (d *deployment) planTemplates(next action, bases map[string]string) []workload.SetPlan {
	facts := d.gate.Facts(next.units)
	var usedHaltHeights []int64
	declared := haltHeightOf(d.s, d.record.Name)
	if declared > 0 || d.record.Image != "" && slices.Contains(facts.HaltHeights(), d.record.Height) {
		usedHaltHeights = []int64{d.record.Height, cmp.Or(declared, d.record.Height)}
	}
	behind := slices.DeleteFunc(d.scope.Without(next.halted), func(o int) bool { return !d.awaitsHeight(o, next.units.Each[o]) })
	nodes := slices.DeleteFunc(slices.Clone(d.scope), func(o int) bool { return setIsBehind(next.units, o, behind.Has) })
	return facts.Deploy(rollout.Deployment{
		Image: d.record.Image, Bases: bases, Applied: d.record.Applied, Requested: d.retry, Late: d.late, SpentHeights: usedHaltHeights,
		Nodes: nodes, Halted: next.halted, Following: d.following, Behind: behind,
	})
}

// writeTemplates records the upgrade, and then changes its StatefulSets. It calls Bases first, because the record
// lists all pending templates as previous revisions.
func (d *deployment) writeTemplates(ctx context.Context, next action) error {
	phase := AtHalt
	if d.started {
		phase = afterStart
	}
	bases, err := Bases(ctx, d.s, next.units, d.scope, d.record.Image, phase)
	if fault.Is(err, fault.Config) { // the chain stays halted without the image
		d.s.Log.Warn("the upgrade deploys a pending pod template, because the running revision is unreadable", "error", err)
	} else if err != nil {
		return err
	}
	if err := d.begin(ctx, next); err != nil {
		return err
	}
	plans := d.planTemplates(next, bases)
	if err := d.gate.Apply(ctx, plans); err != nil {
		return err
	}
	// A GitOps tool may apply the same template many times.
	plans = slices.DeleteFunc(plans, func(p workload.SetPlan) bool { return p.Base == "" || d.reported[next.units.Each[p.Node].Template] })
	for _, p := range plans {
		d.reported[next.units.Each[p.Node].Template] = true
	}
	gate.ReportReverted(ctx, d.s, next.units, plans)
	return nil
}

// awaitsHeight reports whether a validator's current or next pod still runs the previous binary.
func (d *deployment) awaitsHeight(ordinal int, unit workload.Unit) bool {
	expectsPod := unit.Asked || roster.IsFollower(ordinal) || d.stoppedForResync(ordinal, unit)
	if !expectsPod || d.pending(ordinal) {
		return false
	}
	return unit.Pod == nil || d.needsNewBinary(ordinal, unit)
}

// setIsBehind reports whether all nodes of a shared StatefulSet are below the height. That StatefulSet keeps its
// template, because a recreated pod still needs the previous binary. This happens when sentries halt before their
// validators, or the reverse.
func setIsBehind(u *workload.Units, ordinal int, behind func(int) bool) bool {
	return len(u.Order.Followers()) > 0 && u.Shared(ordinal) && !slices.ContainsFunc(u.AskedNodes(), func(o int) bool {
		return u.SameSet(o, ordinal) && !behind(o)
	})
}
