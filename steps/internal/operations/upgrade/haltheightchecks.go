package upgrade

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file checks upgrades without a governance vote. For such an upgrade, Rollcall sets halt-height on every chain
// node by a rolling restart. The checks make sure that all nodes will really stop at that height.

// haltHeightError wraps an error that rejects a halt height. Callers treat it differently from other failed checks: an
// x/upgrade plan halts the chain regardless, but a rejected halt height is never set, so its upgrade does not happen.
type haltHeightError struct{ error }

func (e haltHeightError) Unwrap() error { return e.error }

// CheckHaltHeight returns the change that makes the nodes' halt-height setting match spec.upgrades. It returns an error
// unless every node will stop at the next halt height. If the returned change removes the setting, the caller can apply
// it even if there is an error. snapshot is the observed state of the pods and the chain.
func CheckHaltHeight(ctx context.Context, session *step.Session, snapshot *census.Census) (plan.HaltHeightChange, error) {
	session.ReadIgnoredHaltHeights(ctx, snapshot)
	change := plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators)
	session.ReadMeshForFollowerRestart(ctx, snapshot, change.PodsToRestart)
	err := cmp.Or(change.CheckNotTooLate(session.Network, snapshot), checkRestartCanFixHaltHeight(session.Network, snapshot, change))
	if err == nil && change.Height > 0 && !session.MayPauseChain() {
		err = plan.RequireNoPause(snapshot, change.PodsToRestart, commandAllowingPause(session.Network, change.Height))
	}
	// The restarts must not cut the validators off from each other. So before the first node gets the setting, check
	// that the quorum does not depend on a single node to relay its messages. Skip that check once some nodes have the
	// setting. At that point the rolling restart must not be refused, because its own restarts are the only way to
	// repair the connections before the height.
	hasPod := func(o int) bool { return snapshot.NodeStates.ByOrdinal[o].Pod != nil }
	mustSet := err == nil && change.Height > 0 && len(change.PodsToRestart) > 0
	if mustSet && !slices.ContainsFunc(plan.NodesToUpdate(session.Network, snapshot, session.DesiredValidators).Without(change.PodsToRestart), hasPod) {
		session.ReadMesh(ctx, snapshot)
		// Wrap every error, so that a failed query for peers does not abort the reconciliation.
		if err := plan.CheckNoSoleRelay(snapshot, change.PodsToRestart); err != nil {
			return change, haltHeightError{err}
		}
	}
	// checkNodesCanHalt reads large logs, and the height may be weeks away. It therefore runs only if a setting must
	// change, or the height is imminent.
	if err == nil && change.Height > 0 &&
		(!change.Empty() || TimeUntilHeight(change.Height, snapshot.Height, snapshot.BlockInterval) <= ImminentWithin) {
		change.Variables, err = checkNodesCanHalt(ctx, session, snapshot, change)
	}
	if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
		err = haltHeightError{err}
	}
	return change, err
}

// commandAllowingPause returns the upgrade command that sets a halt height of spec.upgrades with --allow-pause.
func commandAllowingPause(vnet *v1alpha1.ValidatorNetwork, height int64) remedy.Command {
	values := operation.Values{operation.ParamHaltHeight: strconv.FormatInt(height, 10), operation.ParamAllowPause: "true"}
	for _, entry := range vnet.Spec.Upgrades {
		if entry.HaltHeight == height {
			values[operation.ParamImage] = entry.Image
		}
	}
	return remedy.Run(operation.Upgrade, values)
}

// checkNodesCanHalt returns an error if any node cannot be given the halt height. Otherwise it returns, by node
// ordinal, the name of the environment variable that sets the halt height.
func checkNodesCanHalt(ctx context.Context, session *step.Session, snapshot *census.Census, change plan.HaltHeightChange) (map[int]string, error) {
	for _, ordinal := range plan.NodesForHaltHeight(session.Network, snapshot, session.DesiredValidators, change.Height) {
		if err := checkNodeCanHalt(ctx, session, snapshot, ordinal, change); err != nil {
			return nil, err
		}
	}
	// A non-validator node may still have voting power, and could split the chain by passing the height.
	for _, follower := range snapshot.Followers() {
		if err := plan.RequireValidFollower(session.Network, snapshot, follower); err != nil && change.PodsToRestart.Has(follower.Ordinal) {
			return nil, err
		}
	}
	if err := checkNodesReportHaltHeight(ctx, session, snapshot.NodeStates, change.PodsToRestart); err != nil {
		return nil, err
	}
	return chooseVariables(ctx, session, snapshot.NodeStates, change.TemplatesToEdit)
}

// checkNodeCanHalt returns an error if one node cannot be given the halt height. rollcall-node is the optional wrapper
// that starts the chain's binary, and logs the settings that it has applied.
func checkNodeCanHalt(ctx context.Context, session *step.Session, snapshot *census.Census, ordinal int, change plan.HaltHeightChange) error {
	state, validator, displayName := snapshot.NodeStates.ByOrdinal[ordinal], snapshot.Get(ordinal), snapshot.DisplayName(ordinal)
	if state.Pod == nil {
		return nil
	}
	var log string
	if nodepod.UsesWrapper(workload.NodeContainer(state.Pod)) {
		// The start of the log may be gone after a log rotation. That is tolerated, because CheckEnoughPowerHalted
		// later checks that the node has halted.
		log, _ = workload.LogHead(ctx, session.Clients, state.Pod)
	}
	isSet := workload.HaltHeight(workload.NodeContainer(state.Pod)) == change.Height && snapshot.IgnoredHaltHeights[ordinal] == ""
	wrapperReport := nodeapi.ParseReports(log).Prepared
	outdated := nodepod.CheckWrapper(session.Layout.Name(ordinal), wrapperReport)
	switch {
	case snapshot.IsHalted() && !isSet:
		return fault.New(fault.Refused, "%s does not have halt height %d, and no restart can set it while the chain is halted",
			displayName, change.Height).
			WithAdvice("%s: %s; then run: %s", remedy.RemoveUpgrade.WithText("remove the entry from spec.upgrades"), edit.Network(session.Network),
				remedy.Recover())
	case snapshot.Height >= change.Height && !isSet:
		return plan.HaltHeightChange{AbandonedHeight: change.Height}.CheckNotTooLate(session.Network, snapshot)
	case outdated != nil:
		return outdated
	case wrapperReport != nil && isSet && wrapperReport.HaltHeight != change.Height:
		return fault.New(fault.Refused, "the rollcall-node of %s has not applied the halt height", displayName).
			WithAdvice("%s, then run: %s", remedy.UpdateRollcallNode.WithText("update the rollcall-node image in the pod template"), remedy.Roll())
	case validator != nil && validator.Node != nil && predatesSDK050(validator.Node.Version):
		return fault.New(fault.Refused, "%s runs CometBFT %s: before Cosmos SDK 0.50, a restarted node continues above its halt height",
			displayName, validator.Node.Version).
			WithAdvice("schedule the upgrade by a governance proposal")
	case !change.PodsToRestart.Has(ordinal):
		return nil
	}
	return checkTemplate(ctx, session, snapshot, ordinal)
}

// predatesSDK050 reports whether a CometBFT version belongs to a Cosmos SDK before 0.50.
func predatesSDK050(cometVersion string) bool {
	return strings.HasPrefix(cometVersion, "0.34.") || strings.HasPrefix(cometVersion, "0.37.")
}

// checkTemplate returns an error if Rollcall cannot edit a node's pod template. It also rejects a template with another
// undeployed change, because the restart that sets the halt height would deploy that change too.
func checkTemplate(ctx context.Context, session *step.Session, snapshot *census.Census, ordinal int) error {
	state, displayName := snapshot.NodeStates.ByOrdinal[ordinal], snapshot.DisplayName(ordinal)
	if err := snapshot.NodeStates.Layout.RequirePodTemplate(ordinal); err != nil {
		return err
	}
	if state.RestartBlocker != nil {
		return state.RestartBlocker
	}
	if state.Controller != "" {
		return workload.OperatorOwnedError(snapshot.NodeStates.Layout.StatefulSetName(ordinal), state.Controller)
	}
	hasPendingChange, err := workload.HasPendingChange(ctx, session.Clients, state)
	if err != nil || !hasPendingChange {
		return err
	}
	advice := remedy.New("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the change"), remedy.Roll())
	if state.TemplateImage != workload.NodeContainer(state.Pod).Image {
		advice = remedy.New("%s; the upgrade's image belongs only in spec.upgrades until the height", advice)
	}
	return fault.New(fault.Refused,
		"the pod template of %s has a pending change, which the restart that sets the halt height would deploy",
		displayName).
		WithAdvice("%s", advice)
}

// CheckEnoughPowerHalted returns an error if a third of the voting power ignores an upgrade's halt height, and so
// executes the block at that height with the previous binary. Neither binary would then have a quorum.
//
// A validator whose node keeps crashing below the height cannot help the new binary to a quorum either. Its power is
// added to that third, but only if at least one other validator ignores the halt height.
func (obs *Observation) CheckEnoughPowerHalted(ctx context.Context, upgrade chain.Upgrade) error {
	vnet := obs.session.Network
	entry := network.UpgradeEntry(vnet, upgrade.Name)
	planSource, ok := obs.planSource.(haltHeightPlanSource)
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
	return haltHeightError{fault.New(fault.Refused,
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
	ctx context.Context, planSource haltHeightPlanSource, ordinal int, upgrade chain.Upgrade, haltHeight int64,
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
	executed, err := planSource.lastExecutedBlock(ctx, census.Endpoint(obs.session.Network, ordinal))
	return executed >= upgrade.Height, err
}

func votingPowerOf(set chain.Set, vnet *v1alpha1.ValidatorNetwork, nodes roster.Ordinals) (power int64) {
	for _, o := range nodes {
		validator, _ := set.Find(network.RosterEntryOf(vnet, o).Address)
		power += validator.Power
	}
	return power
}
