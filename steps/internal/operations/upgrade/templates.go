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
func (run *upgradeRun) planTemplates(next nextAction, bases map[string]string) []workload.Update {
	facts := run.runner.RolloutFacts(next.units)
	var usedHaltHeights []int64
	declaredHaltHeight := haltHeightOf(run.session, run.record.Name)
	if declaredHaltHeight > 0 || run.record.Image != "" && slices.Contains(facts.HaltHeights(), run.record.Height) {
		usedHaltHeights = []int64{run.record.Height, cmp.Or(declaredHaltHeight, run.record.Height)}
	}
	nodesBelowHeight := slices.DeleteFunc(run.targetNodes.Without(next.haltedNodes), func(o int) bool {
		return !run.stillNeedsPreviousBinary(o, next.units.ByOrdinal[o])
	})
	nodes := slices.DeleteFunc(slices.Clone(run.targetNodes), func(o int) bool { return isWholeSetBehind(next.units, o, nodesBelowHeight.Has) })
	return facts.UpdatesToDeploy(rollout.ImageDeployment{
		Image: run.record.Image, Bases: bases, ChainResumed: run.record.Applied, StartedByUser: run.retryRequested, IsLateCleanup: run.onlyLateNodesRemain,
		HaltHeightsToRemove: usedHaltHeights,
		Nodes:               nodes, HaltedNodes: next.haltedNodes, UpgradedNodes: run.syncedNodes, NodesBelowHeight: nodesBelowHeight,
	})
}

// writeTemplates records the upgrade in the status, and then changes the StatefulSets. BaseRevisions must come first,
// because the record marks every undeployed template as outdated, which would change its result.
func (run *upgradeRun) writeTemplates(ctx context.Context, next nextAction) error {
	phase := PhaseAtHalt
	if run.started {
		phase = phaseAfterStart
	}
	bases, err := BaseRevisions(ctx, run.session, next.units, run.targetNodes, run.record.Image, phase)
	if fault.HasCode(err, fault.Config) { // continue regardless, because the chain stays halted until the nodes get the image
		run.session.Log.Warn("the upgrade deploys a pending pod template, because the running revision is unreadable", "error", err)
	} else if err != nil {
		return err
	}
	if err := run.recordStart(ctx, next); err != nil {
		return err
	}
	plans := run.planTemplates(next, bases)
	if err := run.runner.ApplyWorkloadChanges(ctx, plans); err != nil {
		return err
	}
	// Report each reverted template only once, because a GitOps tool may apply the same template many times.
	plans = slices.DeleteFunc(plans, func(setPlan workload.Update) bool {
		return setPlan.BaseRevision == "" || run.reportedTemplates[next.units.ByOrdinal[setPlan.Ordinal].TemplateRevision]
	})
	for _, setPlan := range plans {
		run.reportedTemplates[next.units.ByOrdinal[setPlan.Ordinal].TemplateRevision] = true
	}
	gate.ReportReverted(ctx, run.session, next.units, plans)
	return nil
}

// stillNeedsPreviousBinary reports whether a validator's current or next pod still runs the previous binary.
func (run *upgradeRun) stillNeedsPreviousBinary(ordinal int, unit workload.NodeState) bool {
	expectsPod := unit.ExpectsPod || roster.IsFollower(ordinal) || run.isStoppedForResync(ordinal, unit)
	if !expectsPod || run.hasUpgradeTransition(ordinal) {
		return false
	}
	return unit.Pod == nil || run.needsNewBinary(ordinal, unit)
}

// isWholeSetBehind reports whether a node shares its StatefulSet with other nodes, and all of them are below the
// upgrade's height. That StatefulSet keeps its template, because a recreated pod still needs the previous binary. This
// happens when sentries halt before their validators, or the reverse.
func isWholeSetBehind(units *workload.NodeStates, ordinal int, isBehind func(int) bool) bool {
	return len(units.Layout.Followers()) > 0 && units.SharesStatefulSet(ordinal) && !slices.ContainsFunc(units.ExpectedNodes(), func(o int) bool {
		return units.InSameStatefulSet(o, ordinal) && !isBehind(o)
	})
}
