package roll

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// This file has the extra checks for a rolling restart ("roll") that sets or removes halt-height for an upgrade without
// a governance vote. If only some nodes have the setting at that height, the chain may halt or split.

// checkHaltHeightReachableInTime returns an error if the restarts are too slow to give every node the halt height in
// time. It does so only while more than half of the nodes lack the setting, when reverting is faster than continuing.
//
// It also records the templates as failed, which makes the periodic reconciliation remove the setting. The
// reconciliation would otherwise continue the roll, because it has only an estimate of the restart time.
func (r *roller) checkHaltHeightReachableInTime(ctx context.Context, snapshot *census.Census) error {
	height := plan.NextHaltHeight(r.session.Network, snapshot.Height)
	if height == 0 || !r.DeploysTemplate || len(r.restartCount) == 0 {
		return nil
	}
	if snapshot.BlockInterval <= 0 || control.Disabled("halt-height-pace") {
		return nil
	}
	var templates []string
	for _, ordinal := range r.RemainingNodes(snapshot) {
		if unit := snapshot.NodeStates.ByOrdinal[ordinal]; unit.HaltHeight == height {
			templates = append(templates, unit.TemplateRevision)
		}
	}
	blocksPerRestart := r.runner.RestartBlocks(snapshot) + int64(census.RequiredSignedBlocks(r.session.Network))
	if 2*len(templates) <= len(snapshot.NodeStates.Pods()) || int64(len(templates))*blocksPerRestart <= height-snapshot.Height {
		return nil
	}
	if err := r.runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.FailRollout(vnet, templates...) }); err != nil {
		return err
	}
	return fault.New(fault.Refused, "halt height %d cannot reach %s in time: a restart takes %s",
		height, plan.CountNoun(len(templates), "more validator"), census.FormatBlocks(int(blocksPerRestart), snapshot.BlockInterval)).
		WithAdvice("reconcile removes the setting; raise spec.safety.restartSeconds, and choose a later height in spec.upgrades: %s",
			edit.Network(r.session.Network))
}

// requireHaltHeightConfirmed returns an error if a restarted node does not report the expected halt height. If this
// roll gives the setting to more nodes, it also checks the nodes that an earlier run has restarted, because that run
// may have been killed before this check.
func (r *roller) requireHaltHeightConfirmed(ctx context.Context, snapshot *census.Census) error {
	height := plan.NextHaltHeight(r.session.Network, snapshot.Height)
	if height == 0 || snapshot.IsHalted() {
		return nil
	}
	units, remaining := snapshot.NodeStates, r.RemainingNodes(snapshot)
	lacksHaltHeight := func(ordinal int) bool {
		return workload.HaltHeight(workload.NodeContainer(units.ByOrdinal[ordinal].Pod)) != height
	}
	setsOnMoreNodes := r.DeploysTemplate && slices.ContainsFunc(remaining, func(ordinal int) bool {
		return units.ByOrdinal[ordinal].HaltHeight == height && lacksHaltHeight(ordinal)
	})
	nodes := slices.DeleteFunc(units.ExpectedNodes().Without(remaining), func(ordinal int) bool {
		if lacksHaltHeight(ordinal) || r.haltHeightConfirmed[units.ByOrdinal[ordinal].Pod.UID] || !workload.IsReady(units.ByOrdinal[ordinal].Pod) {
			return true
		}
		return !setsOnMoreNodes && r.restartCount[ordinal] == 0
	})
	ignored, queryErrors := r.session.ConfirmHaltHeights(ctx, units, nodes)
	if err := upgrade.RequireHaltHeightConfirmed(r.session.Network, units, height, ignored); err != nil {
		return err
	}
	for _, ordinal := range nodes {
		r.haltHeightConfirmed[units.ByOrdinal[ordinal].Pod.UID] = queryErrors[ordinal] == nil
		if queryErrors[ordinal] != nil && r.restartCount[ordinal] > 0 {
			return fault.New(fault.Transient, "%s has not confirmed halt height %d yet", snapshot.DisplayName(ordinal), height).
				Because("%w", queryErrors[ordinal])
		}
	}
	return nil
}

// podsForHaltHeightChange returns the validators that a run restarts to change the halt height. A removal is urgent,
// because each node that keeps the setting will stop. A removal therefore skips the validators whose restart is
// refused, and the next run reports those validators.
func podsForHaltHeightChange(
	ctx context.Context, session *step.Session, snapshot *census.Census, haltChange plan.HaltHeightChange,
) roster.Ordinals {
	if !haltChange.IsRemoval() {
		return haltChange.PodsToRestart
	}
	restartable := slices.DeleteFunc(slices.Clone(haltChange.PodsToRestart), func(o int) bool {
		var err error
		if validator := snapshot.Get(o); validator != nil {
			_, err = gate.PlanRestart(ctx, session, snapshot, *validator, gate.RestartOptions{UseCurrentTemplate: true})
		}
		// Restarting a node that fails for another reason would mark the template as failed for all nodes.
		return fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) || plan.CrashesWithoutHaltMessage(snapshot.NodeStates.ByOrdinal[o].Pod)
	})
	if len(restartable) == 0 {
		return haltChange.PodsToRestart
	}
	return restartable
}
