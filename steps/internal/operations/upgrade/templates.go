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
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
)

// This file writes an upgrade's image into the pod templates. Package rollout computes the changes to each StatefulSet.

// planTemplates returns the changes that write the image, and that keep recreated pods from getting the previous
// revision.
func (run *upgradeRun) planTemplates(next nextAction, bases map[string]string) []workload.Update {
	planner := run.runner.RolloutPlanner(next.nodeStates)
	var usedHaltHeights []int64
	declaredHaltHeight := haltheight.OfUpgrade(run.session, run.record.Name)
	if declaredHaltHeight > 0 || run.record.Image != "" && slices.Contains(planner.HaltHeights(), run.record.Height) {
		usedHaltHeights = []int64{run.record.Height, cmp.Or(declaredHaltHeight, run.record.Height)}
	}
	nodesBelowHeight := slices.DeleteFunc(run.targetNodes.Without(next.haltedNodes), func(o int) bool {
		return !run.stillNeedsPreviousBinary(o, next.nodeStates.ByOrdinal[o])
	})
	nodes := slices.DeleteFunc(slices.Clone(run.targetNodes), func(o int) bool { return isWholeStatefulSetBehind(next.nodeStates, o, nodesBelowHeight.Has) })
	return planner.UpdatesToDeploy(rollout.ImageDeployment{
		Image: run.record.Image, Bases: bases, ChainResumed: run.record.Applied, StartedByUser: run.retryRequested, FinishesEarlierUpgrade: run.onlyLateNodesRemain,
		HaltHeightsToRemove: usedHaltHeights,
		Nodes:               nodes, HaltedNodes: next.haltedNodes, UpgradedNodes: run.syncedNodes, NodesBelowHeight: nodesBelowHeight,
	})
}

// writeTemplates records the upgrade in the status, and then changes the StatefulSets.
//
// It first decides which undeployed edits of the pod templates to revert (see haltrestart.BaseRevisions). That must happen before
// the record is written. The record lists the current templates as having the previous binary, and haltrestart.BaseRevisions
// reverts every template on that list, even a fix that a user has made during the halt.
func (run *upgradeRun) writeTemplates(ctx context.Context, next nextAction) error {
	phase := haltrestart.AtHalt
	if run.started {
		phase = haltrestart.AfterStart
	}
	bases, err := haltrestart.BaseRevisionsForUpgrade(ctx, run.session, next.nodeStates, run.targetNodes, run.record.Image, phase)
	if fault.HasCode(err, fault.Config) { // continue regardless, because the chain stays halted until the nodes get the image
		run.session.Log.Warn("the upgrade deploys a pending pod template, because the running revision is unreadable", "error", err)
	} else if err != nil {
		return err
	}
	if err := run.recordStart(ctx, next); err != nil {
		return err
	}
	updates := run.planTemplates(next, bases)
	if err := run.runner.ApplyWorkloadChanges(ctx, updates); err != nil {
		return err
	}
	// Report each reverted template only once, because a GitOps tool may apply the same template many times.
	updates = slices.DeleteFunc(updates, func(update workload.Update) bool {
		return update.BaseRevision == "" || run.reportedTemplates[next.nodeStates.ByOrdinal[update.Ordinal].TemplateRevision]
	})
	for _, update := range updates {
		run.reportedTemplates[next.nodeStates.ByOrdinal[update.Ordinal].TemplateRevision] = true
	}
	gate.ReportReverted(ctx, run.session, next.nodeStates, updates)
	return nil
}

// stillNeedsPreviousBinary reports whether a node's current or next pod must still run the previous binary to reach the
// height.
func (run *upgradeRun) stillNeedsPreviousBinary(ordinal int, state workload.NodeState) bool {
	expectsPod := state.ExpectsPod || roster.IsFollower(ordinal) || run.isStoppedForResync(ordinal, state)
	if !expectsPod || run.hasUpgradeTransition(ordinal) {
		return false
	}
	return state.Pod == nil || run.needsNewBinary(ordinal, state)
}

// isWholeStatefulSetBehind reports whether a node shares its StatefulSet with other nodes, and all of them are below the
// upgrade's height. This happens when sentries halt before their validators, or the reverse. Such a StatefulSet keeps
// its pod template, because a recreated pod still needs the previous binary. The result is always false in a network
// without followers.
func isWholeStatefulSetBehind(states *workload.NodeStates, ordinal int, isBehind func(int) bool) bool {
	return len(states.Layout.Followers()) > 0 && states.SharesStatefulSet(ordinal) && !slices.ContainsFunc(states.ExpectedNodes(), func(o int) bool {
		return states.InSameStatefulSet(o, ordinal) && !isBehind(o)
	})
}
