package roll

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// This file has the extra checks for a rolling restart ("roll") that sets or removes halt-height for an upgrade without
// a governance vote. If only some nodes have the setting at that height, the chain may halt or split.

// checkHaltHeightNotWithdrawn returns an error if the roll would give further nodes a halt height that a user has since
// removed from spec.upgrades, or replaced. Those nodes would stop at a height at which no upgrade takes place. Another
// run must correct the setting, and can take the network's lock only after this roll has ended. A roll of named nodes
// continues, because it may be an urgent repair.
func (r *roller) checkHaltHeightNotWithdrawn(snapshot *census.Census) error {
	if !r.DeploysTemplate || len(r.session.Common.Names) > 0 {
		return nil
	}
	change := plan.PendingHaltHeight(r.session.Network, snapshot, r.session.DesiredValidators)
	for _, ordinal := range r.RemainingNodes(snapshot) {
		height := snapshot.NodeStates.ByOrdinal[ordinal].HaltHeight
		isDeclared := slices.ContainsFunc(r.session.Network.Spec.Upgrades, func(entry v1alpha1.UpgradeSpec) bool { return entry.HaltHeight == height })
		// End this roll only if the next roll can do better. Suppose that a user replaces halt height 100 with 200
		// during this roll. This roll ends, and the next roll normally writes 200 into the pod templates. But if that
		// roll rejects 200, the templates keep 100, and ending that roll too would gain nothing.
		isCorrectable := change.TemplatesToEdit.Has(ordinal) && (change.IsRemoval() || height == r.initialHaltHeight)
		if height > snapshot.Height && !isDeclared && isCorrectable {
			return fault.New(fault.Refused, "halt height %d was removed from spec.upgrades, so no further node gets it", height).
				WithAdvice("reconcile corrects the nodes that have it, or run: %s", remedy.Roll())
		}
	}
	return nil
}

// checkHaltHeightCanBeSetInTime returns an error if the restarts are too slow to give every node the halt height in
// time. It does so only while more than half of the nodes lack the setting, when reverting is faster than continuing.
//
// With the error, it records the pod templates as failed, which makes the periodic reconciliation remove the setting.
// The error alone would not be enough. Only this run has measured how slow the restarts are. The reconciliation uses an
// estimate of the restart time, would conclude that there is enough time, and would continue the roll.
func (r *roller) checkHaltHeightCanBeSetInTime(ctx context.Context, observed *census.Census) error {
	height := plan.NextHaltHeight(r.session.Network, observed.Height)
	if height == 0 || !r.DeploysTemplate || len(r.restartCount) == 0 {
		return nil
	}
	if observed.BlockInterval <= 0 || guardswitch.DisabledByTest("halt-height-pace") {
		return nil
	}
	var templates []string // for each node that has yet to get the halt height, the revision of its pod template
	for _, ordinal := range r.RemainingNodes(observed) {
		if nodeState := observed.NodeStates.ByOrdinal[ordinal]; nodeState.HaltHeight == height {
			templates = append(templates, nodeState.TemplateRevision)
		}
	}
	estimated, measured := r.runner.RestartBlocks(observed)+int64(census.RequiredSignedBlocks(r.session.Network)), r.pace.blocksPerValidator()
	atLeastHalfDone := 2*len(templates) <= len(observed.NodeStates.Pods())
	// The measured pace counts only until the last restart begins, because a stopped node cannot pass the height.
	finishesInTime := max(int64(len(templates))*estimated, int64(len(templates)-1)*measured) <= height-observed.Height
	if atLeastHalfDone || finishesInTime {
		return nil
	}
	if err := r.runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.FailRollout(vnet, templates...) }); err != nil {
		return err
	}
	return fault.New(fault.Refused, "halt height %d cannot reach %s in time: a restart takes %s",
		height, plan.CountNoun(len(templates), "more validator"), census.FormatBlocks(int(max(estimated, measured)), observed.BlockInterval)).
		WithAdvice("reconcile removes the setting; raise spec.safety.restartSeconds, and choose a later height in spec.upgrades: %s",
			edit.Network(r.session.Network))
}

// pace measures how many blocks a roll takes for each validator. The missed blocks alone would underestimate that,
// because the checks before a restart and the proof after it take blocks too.
type pace struct {
	startHeight, endHeight int64
	validators             int64 // the number of validators that were restarted between those heights
}

// record adds a batch that has ended at a height. The measurement begins after the first batch, and after the nodes
// outside the consensus set. Those restarts are not typical: such a node keeps its whole grace period, and needs no proof.
func (p *pace) record(batch []census.Validator, height int64) {
	if p.startHeight == 0 || slices.ContainsFunc(batch, func(node census.Validator) bool { return node.SetEntry == nil }) {
		*p = pace{startHeight: height, endHeight: height}
		return
	}
	p.endHeight = height
	p.validators += int64(len(batch))
}

// blocksPerValidator returns the average; 0 if nothing has been measured.
func (p *pace) blocksPerValidator() int64 {
	return (p.endHeight - p.startHeight) / max(1, p.validators)
}

// requireHaltHeightConfirmed returns an error if a restarted node does not report the expected halt height. If this
// roll gives the setting to more nodes, it also checks the nodes that an earlier run has restarted, because that run
// might have been killed before this check.
func (r *roller) requireHaltHeightConfirmed(ctx context.Context, observed *census.Census) error {
	height := plan.NextHaltHeight(r.session.Network, observed.Height)
	if height == 0 || observed.IsHalted() {
		return nil
	}
	nodeStates, remaining := observed.NodeStates, r.RemainingNodes(observed)
	lacksHaltHeight := func(ordinal int) bool {
		return workload.HaltHeight(workload.NodeContainer(nodeStates.ByOrdinal[ordinal].Pod)) != height
	}
	rollSpreadsHaltHeight := r.DeploysTemplate && slices.ContainsFunc(remaining, func(ordinal int) bool {
		return nodeStates.ByOrdinal[ordinal].HaltHeight == height && lacksHaltHeight(ordinal)
	})
	nodes := slices.DeleteFunc(nodeStates.ExpectedNodes().Without(remaining), func(ordinal int) bool {
		if lacksHaltHeight(ordinal) || r.haltHeightConfirmed[nodeStates.ByOrdinal[ordinal].Pod.UID] || !workload.IsReady(nodeStates.ByOrdinal[ordinal].Pod) {
			return true
		}
		return !rollSpreadsHaltHeight && r.restartCount[ordinal] == 0
	})
	nodesIgnoringSetting, queryErrors := r.session.ConfirmHaltHeights(ctx, nodeStates, nodes)
	if err := haltheight.RequireConfirmed(r.session.Network, nodeStates, height, nodesIgnoringSetting); err != nil {
		return err
	}
	for _, ordinal := range nodes {
		r.haltHeightConfirmed[nodeStates.ByOrdinal[ordinal].Pod.UID] = queryErrors[ordinal] == nil
		if queryErrors[ordinal] != nil && r.restartCount[ordinal] > 0 {
			return fault.New(fault.Transient, "%s has not confirmed halt height %d yet", observed.DisplayName(ordinal), height).
				Because("%w", queryErrors[ordinal])
		}
	}
	return nil
}

// podsForHaltHeightChange returns the validators that a run restarts to change the halt height. A removal of the
// setting is urgent, because each node that keeps it will stop at that height. A removal therefore skips the validators
// whose restart is refused, and the next run reports those validators.
func podsForHaltHeightChange(
	ctx context.Context, session *step.Session, observed *census.Census, haltChange plan.HaltHeightChange,
) roster.Ordinals {
	if !haltChange.IsRemoval() {
		return haltChange.PodsToRestart
	}
	restartable := slices.DeleteFunc(slices.Clone(haltChange.PodsToRestart), func(o int) bool {
		var err error
		if validator := observed.Get(o); validator != nil {
			_, err = gate.PlanRestart(ctx, session, observed, *validator, gate.RestartOptions{UseCurrentTemplate: true})
		}
		// Also skip a node that crashes for a reason other than the halt height. It would crash after the restart too,
		// and the new template would then be marked as failed for all nodes.
		return fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) || plan.CrashesWithoutHaltMessage(observed.NodeStates.ByOrdinal[o].Pod)
	})
	if len(restartable) == 0 {
		return haltChange.PodsToRestart
	}
	return restartable
}
