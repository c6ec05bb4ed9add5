package census

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file adjusts the advice in the Diagnosis of a chain halt to the state of the network. A nodeReport holds the
// pod, the RPC status and the voting power of one chain node. Package remedy builds the suggested commands.

// adaptAdvice replaces the suggested command if Rollcall would refuse it in the network's current state, or if it
// could not help.
func (d *Diagnosis) adaptAdvice(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, ordinals []int, reports []nodeReport) {
	// Most commands must edit the pod template. A rolling restart does not, so it works for every node that Rollcall is
	// allowed to restart (every node that is not watch-only).
	supportsCommand := func(ordinal int) bool {
		return layout.HasPodTemplate(ordinal) || !layout.IsWatchOnly(ordinal) && d.Command.HasSameTypeAndName(remedy.Roll())
	}
	if !d.Command.IsEmpty() && len(ordinals) > 0 && !slices.ContainsFunc(ordinals, supportsCommand) {
		d.Advice, d.Command = remedy.New("%s, with the tool that manages the validators' workloads", d.Advice), remedy.Command{}
	}
	if !d.Command.HasSameTypeAndName(remedy.Recover()) {
		return
	}
	var height int64
	for _, report := range reports {
		height = max(height, report.state().Height)
		// Kubernetes does not replace a pod that may still run on an unreachable Kubernetes node, so a restart cannot
		// help.
		if advice := PodAdvice(report.pod, time.Now()); !advice.IsEmpty() && report.power > 0 && d.Reason == CauseTooLittlePower {
			d.Advice, d.Command = advice, remedy.Command{}
			return
		}
	}
	switch upgrades := vnet.Status.Upgrades; {
	case len(upgrades) > 0 && !upgrades[0].Applied:
		// During an unfinished upgrade, suggest the upgrade command instead of recover. The upgrade command records
		// which binaries are outdated and must not run again, and recover does not.
		d.Command = remedy.Upgrade()
		if d.Reason == CauseBinaryFails || d.Reason == CauseHaltHeight {
			d.Command = remedy.UpgradeTo("IMAGE")
		}
	case d.Reason == CauseHaltHeight && declaresHalt(vnet, height):
		d.Advice, d.Command = remedy.Text("deploy the image that spec.upgrades has for this height"), remedy.Upgrade()
	}
}

// declaresHalt reports whether spec.upgrades has an upgrade with the given halt height that has not started yet. Pass 0
// if the chain's height is unknown; any halt height then matches.
func declaresHalt(vnet *v1alpha1.ValidatorNetwork, height int64) bool {
	return slices.ContainsFunc(vnet.Spec.Upgrades, func(u v1alpha1.UpgradeSpec) bool {
		started := slices.ContainsFunc(vnet.Status.Upgrades, func(s v1alpha1.UpgradeStatus) bool { return s.Name == u.Name })
		return u.HaltHeight > 0 && !started &&
			(height == 0 || u.HaltHeight == height)
	})
}

// adviseDataCopy suggests copying the data of one node to a node whose app hash has diverged. A halted chain creates
// no snapshots, so a copy is the only repair.
func (d *Diagnosis) adviseDataCopy(reports []nodeReport, diverged []string) {
	sources := slices.DeleteFunc(slices.Clone(reports), func(report nodeReport) bool { return report.inspection.Height == 0 || report.hasPreResetData })
	if countResponding(reports) == 0 {
		d.Advice = remedy.New("if no node of the chain works, %s; otherwise %s",
			remedy.RestoreData.WithText("restore the chain data from a backup"), d.Advice)
	}
	if len(sources) == 0 {
		return
	}
	// Choose the node to copy from. Prefer a node that has not diverged, and among those a node that can serve the
	// data. If no app hash has a majority, all nodes count as diverged, and the first node is used.
	goodIndex := slices.IndexFunc(sources, func(report nodeReport) bool { return !slices.Contains(diverged, report.name) })
	if i := slices.IndexFunc(sources, func(report nodeReport) bool {
		return report.canServeResync() && !slices.Contains(diverged, report.name)
	}); i >= 0 {
		goodIndex = i
	}
	source := sources[max(goodIndex, 0)]
	for _, report := range reports {
		disagreesWithSource := report.inspection.Height == source.inspection.Height && report.inspection.AppHash != source.inspection.AppHash
		if slices.Contains(diverged, report.name) && (disagreesWithSource || goodIndex >= 0) {
			d.Advice = remedy.New("if the state of %s is the right one, copy it to %s (otherwise swap the names), and then run doctor again",
				source.name, report.name)
			d.Command = remedy.Resync(report.name).WithParameter(operation.ParamFrom, source.name).WithParameter(operation.ParamKeepOld, true)
			if !source.canServeResync() {
				backup := remedy.RestoreData.WithText("restore the chain data of %s from a backup of its volume", report.name)
				d.Advice, d.Command = remedy.New("if the state of %s is the right one, %s, and keep the current priv_validator_state.json",
					source.name, backup), remedy.Command{}
			}
			return
		}
	}
}

// canServeResync reports whether another node can copy this node's chain data. The node must have peers, be synced, and
// not run on data from before a chain reset.
func (r nodeReport) canServeResync() bool {
	return r.node != nil && r.node.Peers > 0 &&
		!r.node.CatchingUp && !r.hasPreResetData
}

// adviseDataRepair adds advice for the case that a failing node has damaged data. Such a node fails in the same way
// as a node with a faulty binary, and only its log shows the difference.
func (d *Diagnosis) adviseDataRepair(reports []nodeReport, failing []string) {
	repair := remedy.RestoreData.WithText("use a backup of its volume").Advice()
	if i := slices.IndexFunc(reports, func(report nodeReport) bool {
		return report.canServeResync() && !slices.Contains(failing, report.name)
	}); i >= 0 {
		repair = remedy.New("run %s", remedy.Resync(failing[0]).WithParameter(operation.ParamFrom, reports[i].name))
	}
	d.Advice = remedy.New("if the log of %s shows damaged data, %s; otherwise %s", failing[0], repair, d.Advice)
}

// adviseFixingOnlyPeer adds advice for nodes without peers, in case their only peer is one of the failing nodes. A
// restart cannot reconnect them while that peer is down, so the peer must be fixed first.
func (d *Diagnosis) adviseFixingOnlyPeer(failing []string) {
	if len(failing) > 0 {
		d.Advice = remedy.New("if their only peer is %s, %s first; otherwise %s",
			failing[0], remedy.FixNode.WithText("fix that failing node"), d.Advice)
	}
}
