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
type haltRefusal struct{ error }

func (e haltRefusal) Unwrap() error { return e.error }

// CheckHaltHeight returns the change that makes the nodes' halt-height setting match spec.upgrades. It returns an error
// unless every node will stop at the next halt height. A change that removes the setting is valid even with an error.
// snapshot is the observed state of the pods and the chain.
func AdmitHaltHeight(ctx context.Context, session *step.Session, snapshot *census.Census) (plan.HaltHeightChange, error) {
	session.ReadHaltHeights(ctx, snapshot)
	change := plan.PendingHaltHeight(session.Network, snapshot, session.Wanted)
	session.ReadMeshFor(ctx, snapshot, change.Pods)
	err := cmp.Or(change.RefuseLate(session.Network, snapshot), refuseUncorrected(session.Network, snapshot, change))
	if err == nil && change.Height > 0 && !session.MayPause() {
		err = plan.RefuseIndispensable(snapshot, change.Pods, commandAllowingPause(session.Network, change.Height))
	}
	// Check the peer connections before the first node gets the setting. A connection that breaks later could be
	// repaired in time only by the rolling restart itself.
	hasPod := func(o int) bool { return snapshot.Units.Each[o].Pod != nil }
	mustSet := err == nil && change.Height > 0 && len(change.Pods) > 0
	if mustSet && !slices.ContainsFunc(plan.Covered(session.Network, snapshot, session.Wanted).Without(change.Pods), hasPod) {
		session.ReadMesh(ctx, snapshot)
		// Wrap every error, so that a failed query for peers does not abort the reconciliation.
		if err := plan.RefuseHubs(snapshot, change.Pods); err != nil {
			return change, haltRefusal{err}
		}
	}
	// checkNodesCanHalt reads large logs, and the height may be weeks away. It therefore runs only if a setting must
	// change, or the height is imminent.
	if err == nil && change.Height > 0 &&
		(!change.Empty() || Away(change.Height, snapshot.Height, snapshot.Interval) <= Near) {
		change.Variables, err = checkNodes(ctx, session, snapshot, change)
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		err = haltRefusal{err}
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
func checkNodes(ctx context.Context, session *step.Session, snapshot *census.Census, change plan.HaltHeightChange) (map[int]string, error) {
	for _, ordinal := range plan.HaltingNodes(session.Network, snapshot, session.Wanted, change.Height) {
		if err := checkNode(ctx, session, snapshot, ordinal, change); err != nil {
			return nil, err
		}
	}
	// A non-validator node may still have voting power, and could split the chain by passing the height.
	for _, follower := range snapshot.Followers() {
		if err := plan.RefuseMisfit(session.Network, snapshot, follower); err != nil && change.Pods.Has(follower.Ordinal) {
			return nil, err
		}
	}
	if err := checkReports(ctx, session, snapshot.Units, change.Pods); err != nil {
		return nil, err
	}
	return chooseVariables(ctx, session, snapshot.Units, change.Templates)
}

// checkNodeCanHalt returns an error if one node cannot be given the halt height. rollcall-node is the optional wrapper
// that starts the chain's binary, and logs the settings that it has applied.
func checkNode(ctx context.Context, session *step.Session, snapshot *census.Census, ordinal int, change plan.HaltHeightChange) error {
	unit, validator, title := snapshot.Units.Each[ordinal], snapshot.Get(ordinal), snapshot.Title(ordinal)
	if unit.Pod == nil {
		return nil
	}
	var log string
	if nodepod.Runs(workload.NodeContainer(unit.Pod)) {
		// The log may be rotated; CheckEnoughPowerHalted later checks that the node has halted.
		log, _ = workload.LogHead(ctx, session.Clients, unit.Pod)
	}
	isSet := workload.HaltHeight(workload.NodeContainer(unit.Pod)) == change.Height && snapshot.HaltIgnored[ordinal] == ""
	wrapperReport := nodeapi.ReadLog(log).Prepared
	wrapperTooOld := wrapperReport != nil &&
		(wrapperReport.SnapshotInterval == nil || isSet && wrapperReport.HaltHeight != change.Height)
	switch {
	case snapshot.Halted() && !isSet:
		return fault.New(fault.Refused, "%s does not have halt height %d, and no restart can set it while the chain is halted",
			title, change.Height).
			Hint("%s: %s; then run: %s", remedy.RemoveUpgrade.As("remove the entry from spec.upgrades"), edit.Network(session.Network),
				remedy.Recover())
	case snapshot.Height >= change.Height && !isSet:
		return plan.HaltHeightChange{Abandoned: change.Height}.RefuseLate(session.Network, snapshot)
	case wrapperTooOld:
		return fault.New(fault.Refused, "the rollcall-node of %s is too old to set a halt height", title).
			Hint("%s, then run: %s", remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"), remedy.Roll())
	case validator != nil && validator.Node != nil && predatesSDK050(validator.Node.Version):
		return fault.New(fault.Refused, "%s runs CometBFT %s: before Cosmos SDK 0.50, a restarted node continues above its halt height",
			title, validator.Node.Version).
			Hint("schedule the upgrade by a governance proposal")
	case !change.Pods.Has(ordinal):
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
	unit, title := snapshot.Units.Each[ordinal], snapshot.Title(ordinal)
	if err := snapshot.Units.Order.RefuseEdit(ordinal); err != nil {
		return err
	}
	if unit.Obstacle != nil {
		return unit.Obstacle
	}
	if unit.Controller != "" {
		return workload.RefuseEdit(snapshot.Units.Order.StatefulSet(ordinal), unit.Controller)
	}
	hasPendingChange, err := workload.PendingChange(ctx, session.Clients, unit)
	if err != nil || !hasPendingChange {
		return err
	}
	advice := remedy.New("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the change"), remedy.Roll())
	if unit.Image != workload.NodeContainer(unit.Pod).Image {
		advice = remedy.New("%s; the upgrade's image belongs only in spec.upgrades until the height", advice)
	}
	return fault.New(fault.Refused,
		"the pod template of %s has a pending change, which the restart that sets the halt height would deploy",
		title).
		Hint("%s", advice)
}

// CheckEnoughPowerHalted returns an error if a third of the voting power has not stopped at an upgrade's halt height,
// and executes that block with the previous binary. Neither binary would then have a quorum. If at least one validator
// has not stopped, the validators whose nodes keep crashing count toward that third too.
func (obs *Facts) RefuseSplit(ctx context.Context, upgrade chain.Upgrade) error {
	vnet := obs.s.Network
	entry := network.UpgradeEntry(vnet, upgrade.Name)
	planSource, ok := obs.upgrader.(haltPlanner)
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
		for _, ordinal := range obs.Units.NodesOf(roster.Ordinals{int(member.Ordinal)}) {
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
		if ordinal := int(member.Ordinal); member.Power > 0 && obs.failsBelow(ctx, ordinal, upgrade) && !notHalted.Has(ordinal) {
			notHalted, notHaltedPower = notHalted.And(roster.Ordinals{ordinal}), notHaltedPower+member.Power
		}
	}
	total := networkPower
	if obs.Head > 0 {
		set, err := obs.s.Adapter.Set(ctx, obs.Witness, obs.Head)
		if err != nil {
			return err
		}
		total, notHaltedPower = set.Power(), powerIn(set, vnet, notHalted) // status.roster may not show a recent jailing yet
	}
	if 3*notHaltedPower < total {
		return nil
	}
	for _, ordinal := range notHalted {
		if unknown := obs.Units.Each[ordinal].Unknown; unknown != nil {
			return unknown
		}
	}
	return haltRefusal{fault.New(fault.Refused,
		"%s (power %d of %d) did not halt at height %d, so the new binary would have no quorum; no pod was replaced",
		fault.Names(obs.Units.Order.Names(notHalted)), notHaltedPower, total, entry.HaltHeight).
		Hint("%s: %s; if the chain is halted, then run: %s",
			remedy.RemoveUpgrade.As("remove the entry %s", entry.Name), edit.Network(vnet), remedy.Recover())}
}

// isFailingBelowHeight reports whether a validator has a single node, and that node keeps failing before it has halted
// for an upgrade.
func (obs *Facts) failsBelow(ctx context.Context, ordinal int, upgrade chain.Upgrade) bool {
	return !obs.s.Order.SharesSigner(ordinal) && plan.FailsOtherwise(obs.Units.Each[ordinal].Pod) && !obs.halted(ctx, ordinal, upgrade)
}

// executesUpgradeBlock reports whether a node executes the block of an upgrade at a halt height with the previous binary.
func (obs *Facts) executesUpgradeBlock(
	ctx context.Context, planSource haltPlanner, ordinal int, upgrade chain.Upgrade, haltHeight int64,
) (bool, error) {
	switch pod := obs.Units.Each[ordinal].Pod; {
	case obs.Units.Unknown().Has(ordinal): // its cluster is unreachable, so assume the worst
		return true, nil
	case pod == nil || obs.halted(ctx, ordinal, upgrade):
		return false, nil
	case obs.haltHeight(ctx, ordinal) != haltHeight:
		return true, nil
	case obs.Nodes[ordinal].Height < upgrade.Height:
		return false, nil
	}
	executed, err := planSource.executed(ctx, census.Endpoint(obs.s.Network, ordinal))
	return executed >= upgrade.Height, err
}

func powerIn(set chain.Set, vnet *v1alpha1.ValidatorNetwork, nodes roster.Ordinals) (power int64) {
	for _, o := range nodes {
		validator, _ := set.Find(network.Entry(vnet, o).Address)
		power += validator.Power
	}
	return power
}
