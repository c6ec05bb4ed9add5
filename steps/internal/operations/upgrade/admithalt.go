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

// haltRefusal marks the refusal of a halt height. Unlike an x/upgrade plan, an upgrade at a halt height does not
// take place unless Rollcall sets it.
type haltRefusal struct{ error }

func (r haltRefusal) Unwrap() error { return r.error }

// AdmitHaltHeight returns the change that makes the nodes' halt-height setting match spec.upgrades. It refuses the
// next halt height unless every node will stop there. If the change removes the setting, it is returned even with a
// refusal. c is a snapshot of the pods, the nodes and the chain.
func AdmitHaltHeight(ctx context.Context, s *step.Session, c *census.Census) (plan.HaltHeightChange, error) {
	s.ReadHaltHeights(ctx, c)
	h := plan.PendingHaltHeight(s.Network, c, s.Wanted)
	s.ReadMeshFor(ctx, c, h.Pods)
	err := cmp.Or(h.RefuseLate(s.Network, c), refuseUncorrected(s.Network, c, h))
	if err == nil && h.Height > 0 && !s.MayPause() {
		err = plan.RefuseIndispensable(c, h.Pods, commandAllowingPause(s.Network, h.Height))
	}
	// Check the peer connections before the first node gets the setting. After that, only the rolling restart can
	// repair a connection in time.
	hasPod := func(o int) bool { return c.Units.Each[o].Pod != nil }
	mustSet := err == nil && h.Height > 0 && len(h.Pods) > 0
	if mustSet && !slices.ContainsFunc(plan.Covered(s.Network, c, s.Wanted).Without(h.Pods), hasPod) {
		s.ReadMesh(ctx, c)
		if err := plan.RefuseHubs(c, h.Pods); err != nil { // any error is a refusal: unknown peers must not stop reconcile
			return h, haltRefusal{err}
		}
	}
	// checkNodes reads large logs, and the height may be weeks away, so it runs only if a change or the height is near.
	if err == nil && h.Height > 0 &&
		(!h.Empty() || Away(h.Height, c.Height, c.Interval) <= Near) {
		h.Variables, err = checkNodes(ctx, s, c, h)
	}
	if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
		err = haltRefusal{err}
	}
	return h, err
}

// commandAllowingPause returns the upgrade command that sets a halt height of spec.upgrades with --allow-pause.
func commandAllowingPause(n *v1alpha1.ValidatorNetwork, height int64) remedy.Command {
	values := operation.Values{operation.ParamHaltHeight: strconv.FormatInt(height, 10), operation.ParamAllowPause: "true"}
	for _, entry := range n.Spec.Upgrades {
		if entry.HaltHeight == height {
			values[operation.ParamImage] = entry.Image
		}
	}
	return remedy.Run(operation.Upgrade, values)
}

// checkNodes refuses a halt height that a node cannot get. It returns the environment variable that sets the halt
// height for each node, by ordinal.
func checkNodes(ctx context.Context, s *step.Session, c *census.Census, h plan.HaltHeightChange) (map[int]string, error) {
	for _, o := range plan.HaltingNodes(s.Network, c, s.Wanted, h.Height) {
		if err := checkNode(ctx, s, c, o, h); err != nil {
			return nil, err
		}
	}
	for _, v := range c.Followers() { // a follower with voting power that passes the height could split the chain
		if err := plan.RefuseMisfit(s.Network, c, v); err != nil && h.Pods.Has(v.Ordinal) {
			return nil, err
		}
	}
	if err := checkReports(ctx, s, c.Units, h.Pods); err != nil {
		return nil, err
	}
	return chooseVariables(ctx, s, c.Units, h.Templates)
}

func checkNode(ctx context.Context, s *step.Session, c *census.Census, ordinal int, h plan.HaltHeightChange) error {
	unit, v, title := c.Units.Each[ordinal], c.Get(ordinal), c.Title(ordinal)
	if unit.Pod == nil {
		return nil
	}
	var log string
	if nodepod.Runs(workload.NodeContainer(unit.Pod)) {
		log, _ = workload.LogHead(ctx, s.Clients, unit.Pod) // a log may be rotated; RefuseSplit checks the effect of the setting
	}
	isSet := workload.HaltHeight(workload.NodeContainer(unit.Pod)) == h.Height && c.HaltIgnored[ordinal] == ""
	prepared := nodeapi.ReadLog(log).Prepared
	wrapperTooOld := prepared != nil &&
		(prepared.SnapshotInterval == nil || isSet && prepared.HaltHeight != h.Height)
	switch {
	case c.Halted() && !isSet:
		return fault.New(fault.Refused, "%s does not have halt height %d, and no restart can set it while the chain is halted",
			title, h.Height).
			Hint("%s: %s; then run: %s", remedy.RemoveUpgrade.As("remove the entry from spec.upgrades"), edit.Network(s.Network),
				remedy.Recover())
	case c.Height >= h.Height && !isSet:
		return plan.HaltHeightChange{Abandoned: h.Height}.RefuseLate(s.Network, c)
	case wrapperTooOld:
		return fault.New(fault.Refused, "the rollcall-node of %s is too old to set a halt height", title).
			Hint("%s, then run: %s", remedy.UpdateRollcallNode.As("update the rollcall-node image in the pod template"), remedy.Roll())
	case v != nil && v.Node != nil && predatesSDK050(v.Node.Version):
		return fault.New(fault.Refused, "%s runs CometBFT %s: before Cosmos SDK 0.50, a restarted node continues above its halt height",
			title, v.Node.Version).
			Hint("schedule the upgrade by a governance proposal")
	case !h.Pods.Has(ordinal):
		return nil
	}
	return checkTemplate(ctx, s, c, ordinal)
}

// predatesSDK050 reports whether a CometBFT version belongs to a Cosmos SDK before 0.50.
func predatesSDK050(cometVersion string) bool {
	return strings.HasPrefix(cometVersion, "0.34.") || strings.HasPrefix(cometVersion, "0.37.")
}

// checkTemplate refuses a pod template that Rollcall cannot edit, or that has another pending change which the
// restart would deploy.
func checkTemplate(ctx context.Context, s *step.Session, c *census.Census, ordinal int) error {
	unit, title := c.Units.Each[ordinal], c.Title(ordinal)
	if err := c.Units.Order.RefuseEdit(ordinal); err != nil {
		return err
	}
	if unit.Obstacle != nil {
		return unit.Obstacle
	}
	if unit.Controller != "" {
		return workload.RefuseEdit(c.Units.Order.StatefulSet(ordinal), unit.Controller)
	}
	pending, err := workload.PendingChange(ctx, s.Clients, unit)
	if err != nil || !pending {
		return err
	}
	hint := remedy.New("%s, or deploy it first: %s", remedy.FixTemplate.As("revert the change"), remedy.Roll())
	if unit.Image != workload.NodeContainer(unit.Pod).Image {
		hint = remedy.New("%s; the upgrade's image belongs only in spec.upgrades until the height", hint)
	}
	return fault.New(fault.Refused, "the pod template of %s has a pending change, which the restart that sets the halt height would deploy",
		title).
		Hint("%s", hint)
}

// RefuseSplit refuses to start an upgrade at a halt height if a third of the voting power executes
// that block with the previous binary. Neither binary would then have a quorum. Once any node has
// done so, the nodes that keep failing count toward that third.
func (f *Facts) RefuseSplit(ctx context.Context, u chain.Upgrade) error {
	n := f.s.Network
	entry := network.UpgradeEntry(n, u.Name)
	planner, ok := f.upgrader.(haltPlanner)
	if !ok || entry == nil || entry.HaltHeight == 0 || network.UpgradeRecord(n, u.Name) != nil {
		return nil
	}
	var passing roster.Ordinals
	var networkPower, power int64
	for _, e := range n.Status.Roster {
		networkPower += e.Power
		if e.Power == 0 {
			continue
		}
		for _, o := range f.Units.NodesOf(roster.Ordinals{int(e.Ordinal)}) {
			executes, err := f.executesUpgradeBlock(ctx, planner, o, u, entry.HaltHeight)
			if err != nil {
				return err
			}
			if executes {
				passing, power = append(passing, o), power+e.Power
				break
			}
		}
	}
	if len(passing) == 0 {
		return nil
	}
	for _, e := range n.Status.Roster {
		if o := int(e.Ordinal); e.Power > 0 && f.failsBelow(ctx, o, u) && !passing.Has(o) {
			passing, power = passing.And(roster.Ordinals{o}), power+e.Power
		}
	}
	total := networkPower
	if f.Head > 0 {
		set, err := f.s.Adapter.Set(ctx, f.Witness, f.Head)
		if err != nil {
			return err
		}
		total, power = set.Power(), powerIn(set, n, passing) // status.roster may not show a recent jailing yet
	}
	if 3*power < total {
		return nil
	}
	for _, o := range passing {
		if unknown := f.Units.Each[o].Unknown; unknown != nil {
			return unknown
		}
	}
	return haltRefusal{fault.New(fault.Refused, "%s (power %d of %d) did not halt at height %d, so the new binary would have no quorum; no pod was replaced",
		fault.Names(f.Units.Order.Names(passing)), power, total, entry.HaltHeight).
		Hint("%s: %s; if the chain is halted, then run: %s",
			remedy.RemoveUpgrade.As("remove the entry %s", entry.Name), edit.Network(n), remedy.Recover())}
}

// failsBelow reports whether a validator's only node keeps failing before it has halted for an upgrade.
func (f *Facts) failsBelow(ctx context.Context, ordinal int, u chain.Upgrade) bool {
	return !f.s.Order.SharesSigner(ordinal) && plan.FailsOtherwise(f.Units.Each[ordinal].Pod) && !f.halted(ctx, ordinal, u)
}

// executesUpgradeBlock reports whether a node executes the block of an upgrade at a halt height with the previous binary.
func (f *Facts) executesUpgradeBlock(
	ctx context.Context, planner haltPlanner, ordinal int, u chain.Upgrade, haltHeight int64,
) (bool, error) {
	switch pod := f.Units.Each[ordinal].Pod; {
	case f.Units.Unknown().Has(ordinal): // its cluster is unreachable, so assume the worst
		return true, nil
	case pod == nil || f.halted(ctx, ordinal, u):
		return false, nil
	case f.haltHeight(ctx, ordinal) != haltHeight:
		return true, nil
	case f.Nodes[ordinal].Height < u.Height:
		return false, nil
	}
	executed, err := planner.executed(ctx, census.Endpoint(f.s.Network, ordinal))
	return executed >= u.Height, err
}

func powerIn(set chain.Set, n *v1alpha1.ValidatorNetwork, nodes roster.Ordinals) (power int64) {
	for _, o := range nodes {
		m, _ := set.Find(network.Entry(n, o).Address)
		power += m.Power
	}
	return power
}
