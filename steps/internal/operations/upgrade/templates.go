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

// This file writes an upgrade's image into the pod templates. Package rollout computes the changes to each StatefulSet.

// planTemplates returns the changes that write the image, and that keep recreated pods from getting the previous
// revision.
func (run *deployment) planTemplates(next action, bases map[string]string) []workload.SetPlan {
	facts := run.gate.Facts(next.units)
	var usedHaltHeights []int64
	declaredHaltHeight := haltHeightOf(run.s, run.record.Name)
	if declaredHaltHeight > 0 || run.record.Image != "" && slices.Contains(facts.HaltHeights(), run.record.Height) {
		usedHaltHeights = []int64{run.record.Height, cmp.Or(declaredHaltHeight, run.record.Height)}
	}
	nodesBelowHeight := slices.DeleteFunc(run.scope.Without(next.halted), func(o int) bool {
		return !run.awaitsHeight(o, next.units.Each[o])
	})
	nodes := slices.DeleteFunc(slices.Clone(run.scope), func(o int) bool { return setIsBehind(next.units, o, nodesBelowHeight.Has) })
	return facts.Deploy(rollout.Deployment{
		Image: run.record.Image, Bases: bases, Applied: run.record.Applied, Requested: run.retry, Late: run.late,
		SpentHeights: usedHaltHeights,
		Nodes:        nodes, Halted: next.halted, Following: run.following, Behind: nodesBelowHeight,
	})
}

// writeTemplates records the upgrade in the status, and then changes the StatefulSets. BaseRevisions must come first,
// because the record marks every undeployed template as outdated, which would change its result.
func (run *deployment) writeTemplates(ctx context.Context, next action) error {
	phase := AtHalt
	if run.started {
		phase = afterStart
	}
	bases, err := Bases(ctx, run.s, next.units, run.scope, run.record.Image, phase)
	if fault.Is(err, fault.Config) { // continue regardless, because the chain stays halted until the nodes get the image
		run.s.Log.Warn("the upgrade deploys a pending pod template, because the running revision is unreadable", "error", err)
	} else if err != nil {
		return err
	}
	if err := run.begin(ctx, next); err != nil {
		return err
	}
	plans := run.planTemplates(next, bases)
	if err := run.gate.Apply(ctx, plans); err != nil {
		return err
	}
	// Report each reverted template only once, because a GitOps tool may apply the same template many times.
	plans = slices.DeleteFunc(plans, func(setPlan workload.SetPlan) bool {
		return setPlan.Base == "" || run.reported[next.units.Each[setPlan.Node].Template]
	})
	for _, setPlan := range plans {
		run.reported[next.units.Each[setPlan.Node].Template] = true
	}
	gate.ReportReverted(ctx, run.s, next.units, plans)
	return nil
}

// stillNeedsPreviousBinary reports whether a validator's current or next pod still runs the previous binary.
func (run *deployment) awaitsHeight(ordinal int, unit workload.Unit) bool {
	expectsPod := unit.Asked || roster.IsFollower(ordinal) || run.stoppedForResync(ordinal, unit)
	if !expectsPod || run.pending(ordinal) {
		return false
	}
	return unit.Pod == nil || run.needsNewBinary(ordinal, unit)
}

// isWholeSetBehind reports whether a node shares its StatefulSet with other nodes, and all of them are below the
// upgrade's height. That StatefulSet keeps its template, because a recreated pod still needs the previous binary. This
// happens when sentries halt before their validators, or the reverse.
func setIsBehind(units *workload.Units, ordinal int, isBehind func(int) bool) bool {
	return len(units.Order.Followers()) > 0 && units.Shared(ordinal) && !slices.ContainsFunc(units.AskedNodes(), func(o int) bool {
		return units.SameSet(o, ordinal) && !isBehind(o)
	})
}
