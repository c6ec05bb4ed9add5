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
func (r *roller) refuseTooSlow(ctx context.Context, snapshot *census.Census) error {
	height := plan.NextHaltHeight(r.s.Network, snapshot.Height)
	if height == 0 || !r.Fresh || len(r.restartCount) == 0 {
		return nil
	}
	if snapshot.Interval <= 0 || control.Disabled("halt-height-pace") {
		return nil
	}
	var templates []string
	for _, ordinal := range r.Left(snapshot) {
		if unit := snapshot.Units.Each[ordinal]; unit.HaltHeight == height {
			templates = append(templates, unit.Template)
		}
	}
	blocksPerRestart := r.gate.RestartBlocks(snapshot) + int64(census.ProofBlocks(r.s.Network))
	if 2*len(templates) <= len(snapshot.Units.Pods()) || int64(len(templates))*blocksPerRestart <= height-snapshot.Height {
		return nil
	}
	if err := r.gate.Record(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.FailRollout(vnet, templates...) }); err != nil {
		return err
	}
	return fault.New(fault.Refused, "halt height %d cannot reach %s in time: a restart takes %s",
		height, plan.Count(len(templates), "more validator"), census.Blocks(int(blocksPerRestart), snapshot.Interval)).
		Hint("reconcile removes the setting; raise spec.safety.restartSeconds, and choose a later height in spec.upgrades: %s",
			edit.Network(r.s.Network))
}

// requireHaltHeightConfirmed returns an error if a restarted node does not report the expected halt height. If this
// roll gives the setting to more nodes, it also checks the nodes that an earlier run has restarted, because that run
// may have been killed before this check.
func (r *roller) refuseUnconfirmed(ctx context.Context, snapshot *census.Census) error {
	height := plan.NextHaltHeight(r.s.Network, snapshot.Height)
	if height == 0 || snapshot.Halted() {
		return nil
	}
	units, remaining := snapshot.Units, r.Left(snapshot)
	lacksHaltHeight := func(ordinal int) bool {
		return workload.HaltHeight(workload.NodeContainer(units.Each[ordinal].Pod)) != height
	}
	setsOnMoreNodes := r.Fresh && slices.ContainsFunc(remaining, func(ordinal int) bool {
		return units.Each[ordinal].HaltHeight == height && lacksHaltHeight(ordinal)
	})
	nodes := slices.DeleteFunc(units.AskedNodes().Without(remaining), func(ordinal int) bool {
		if lacksHaltHeight(ordinal) || r.confirmed[units.Each[ordinal].Pod.UID] || !workload.Ready(units.Each[ordinal].Pod) {
			return true
		}
		return !setsOnMoreNodes && r.restartCount[ordinal] == 0
	})
	ignored, queryErrors := r.s.ConfirmHaltHeights(ctx, units, nodes)
	if err := upgrade.RefuseIgnored(r.s.Network, units, height, ignored); err != nil {
		return err
	}
	for _, ordinal := range nodes {
		r.confirmed[units.Each[ordinal].Pod.UID] = queryErrors[ordinal] == nil
		if queryErrors[ordinal] != nil && r.restartCount[ordinal] > 0 {
			return fault.New(fault.Transient, "%s has not confirmed halt height %d yet", snapshot.Title(ordinal), height).
				Because("%w", queryErrors[ordinal])
		}
	}
	return nil
}

// podsForHaltHeightChange returns the validators that a run restarts to change the halt height. A removal is urgent,
// because each node that keeps the setting will stop. A removal therefore skips the validators whose restart is
// refused, and the next run reports those validators.
func haltHeightPods(
	ctx context.Context, session *step.Session, snapshot *census.Census, haltChange plan.HaltHeightChange,
) roster.Ordinals {
	if !haltChange.Removes() {
		return haltChange.Pods
	}
	restartable := slices.DeleteFunc(slices.Clone(haltChange.Pods), func(o int) bool {
		var err error
		if validator := snapshot.Get(o); validator != nil {
			_, err = gate.PlanRestart(ctx, session, snapshot, *validator, gate.Intent{Fresh: true})
		}
		// Restarting a node that fails for another reason would mark the template as failed for all nodes.
		return fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) || plan.FailsOtherwise(snapshot.Units.Each[o].Pod)
	})
	if len(restartable) == 0 {
		return haltChange.Pods
	}
	return restartable
}
