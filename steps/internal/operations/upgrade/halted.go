package upgrade

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// This file finds out which nodes have stopped at a halt height.

// findStopCauseInLog searches a node's log for the reason why it has stopped: an x/upgrade plan, or a halt height of
// spec.upgrades.
func (obs *Observation) findStopCauseInLog(log string) stopCause {
	if height := nodelog.LastMessage(log, nodelog.HaltReached).Height; height > 0 { // 0 for a halt time
		for _, entry := range obs.session.Network.Spec.Upgrades {
			if entry.HaltHeight == height {
				return stopCause{stopUpgradeNeeded, chain.Upgrade{Name: entry.Name, Height: height}}
			}
		}
	}
	return parseStopCause(log)
}

// hasHaltedOneBlockLate reports whether a validator's node has stopped one block above the halt height of an upgrade.
// Only the node's log shows that, because a node without the setting also passes through that height.
func (obs *Observation) hasHaltedOneBlockLate(ctx context.Context, ordinal int, upgrade chain.Upgrade) bool {
	cause := obs.stopCauseOf(ctx, ordinal)
	if node, responds := obs.Nodes[ordinal]; responds && node.Height != upgrade.Height {
		return false
	} else if responds && cause.kind == stopUnexplained {
		log, _ := workload.LogTail(ctx, obs.session.Clients, obs.NodeStates.ByOrdinal[ordinal].Pod) // without the log there is no evidence
		cause = obs.findStopCauseInLog(log)
	}
	return cause.kind == stopUpgradeNeeded && cause.Name == upgrade.Name
}

// CheckEnoughPowerHalted returns an error if a third of the voting power ignores an upgrade's halt height, and so
// executes the block at that height with the previous binary. Neither binary would then have a quorum.
//
// A validator whose node keeps crashing below the height cannot help the new binary to a quorum either. Its power is
// added to that third, but only if at least one other validator ignores the halt height.
func (obs *Observation) CheckEnoughPowerHalted(ctx context.Context, upgrade chain.Upgrade) error {
	vnet := obs.session.Network
	entry := network.UpgradeEntry(vnet, upgrade.Name)
	planSource, ok := obs.planSource.(haltheight.Source)
	if !ok || entry == nil || entry.HaltHeight == 0 || network.UpgradeRecord(vnet, upgrade.Name) != nil {
		return nil
	}
	var notHalted roster.Ordinals
	var networkPower, notHaltedPower int64
	for _, member := range vnet.Status.Roster {
		networkPower += member.Power
		if member.Power == 0 {
			continue
		}
		for _, ordinal := range obs.NodeStates.NodesOf(roster.Ordinals{int(member.Ordinal)}) {
			executes, err := obs.executesUpgradeBlock(ctx, planSource, ordinal, upgrade, entry.HaltHeight)
			if err != nil {
				return err
			}
			if executes {
				notHalted, notHaltedPower = append(notHalted, ordinal), notHaltedPower+member.Power
				break
			}
		}
	}
	if len(notHalted) == 0 {
		return nil
	}
	for _, member := range vnet.Status.Roster {
		if ordinal := int(member.Ordinal); member.Power > 0 && obs.isFailingBelowHeight(ctx, ordinal, upgrade) && !notHalted.Has(ordinal) {
			notHalted, notHaltedPower = notHalted.Union(roster.Ordinals{ordinal}), notHaltedPower+member.Power
		}
	}
	total := networkPower
	if obs.Head > 0 {
		set, err := obs.session.Adapter.Set(ctx, obs.HeadEndpoint, obs.Head)
		if err != nil {
			return err
		}
		total, notHaltedPower = set.TotalPower(), votingPowerOf(set, vnet, notHalted) // status.roster may not show a recent jailing yet
	}
	if 3*notHaltedPower < total {
		return nil
	}
	for _, ordinal := range notHalted {
		if unknown := obs.NodeStates.ByOrdinal[ordinal].ClusterErr; unknown != nil {
			return unknown
		}
	}
	return haltheight.RejectedError{Cause: fault.New(fault.Refused,
		"%s (power %d of %d) did not halt at height %d, so the new binary would have no quorum; no pod was replaced",
		fault.JoinNames(obs.NodeStates.Layout.Names(notHalted)), notHaltedPower, total, entry.HaltHeight).
		WithAdvice("%s: %s; if the chain is halted, then run: %s",
			remedy.RemoveUpgrade.WithText("remove the entry %s", entry.Name), edit.Network(vnet), remedy.Recover())}
}

// isFailingBelowHeight reports whether a validator has a single node, and that node keeps failing before it has halted
// for an upgrade.
func (obs *Observation) isFailingBelowHeight(ctx context.Context, ordinal int, upgrade chain.Upgrade) bool {
	return !obs.session.Layout.SharesSigner(ordinal) && plan.CrashesWithoutHaltMessage(obs.NodeStates.ByOrdinal[ordinal].Pod) &&
		!obs.hasHaltedFor(ctx, ordinal, upgrade)
}

// executesUpgradeBlock reports whether a node fails to stop at a halt height, and so executes the upgrade's block with
// the previous binary.
func (obs *Observation) executesUpgradeBlock(
	ctx context.Context, planSource haltheight.Source, ordinal int, upgrade chain.Upgrade, haltHeight int64,
) (bool, error) {
	switch pod := obs.NodeStates.ByOrdinal[ordinal].Pod; {
	case obs.NodeStates.UnreadableNodes().Has(ordinal): // its cluster is unreachable, so assume the worst
		return true, nil
	case pod == nil || obs.hasHaltedFor(ctx, ordinal, upgrade):
		return false, nil
	case obs.effectiveHaltHeight(ctx, ordinal) != haltHeight:
		return true, nil
	case obs.Nodes[ordinal].Height < upgrade.Height:
		return false, nil
	}
	executed, err := planSource.LastExecutedBlock(ctx, census.Endpoint(obs.session.Network, ordinal))
	return executed >= upgrade.Height, err
}

func votingPowerOf(set chain.Set, vnet *v1alpha1.ValidatorNetwork, nodes roster.Ordinals) (power int64) {
	for _, o := range nodes {
		validator, _ := set.Find(network.RosterEntryOf(vnet, o).Address)
		power += validator.Power
	}
	return power
}

// effectiveHaltHeight returns the halt height that is set in a node's pod. It returns 0 if the node has reached that
// height, and turns out to ignore the setting.
func (obs *Observation) effectiveHaltHeight(ctx context.Context, ordinal int) int64 {
	height := workload.HaltHeight(workload.NodeContainer(obs.NodeStates.ByOrdinal[ordinal].Pod))
	if obs.Nodes[ordinal].Height+1 >= height {
		// If the query fails, the pod's setting is trusted.
		if ignored, _ := obs.session.ConfirmHaltHeights(ctx, obs.NodeStates, []int{ordinal}); len(ignored) > 0 {
			return 0
		}
	}
	return height
}
