package census

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// adaptRemedy replaces the suggested command if Rollcall would refuse it in the network's current state, or if it
// could not help.
func (d *Diagnosis) adaptRemedy(n *v1alpha1.ValidatorNetwork, order roster.Order, ordinals []int, reports []nodeReport) {
	accepts := func(o int) bool { return order.Editable(o) || !order.WatchOnly(o) && d.Command.Is(remedy.Roll()) }
	if !d.Command.Empty() && len(ordinals) > 0 && !slices.ContainsFunc(ordinals, accepts) {
		d.Remedy, d.Command = remedy.New("%s, with the tool that manages the validators' workloads", d.Remedy), remedy.Command{}
	}
	if !d.Command.Is(remedy.Recover()) {
		return
	}
	var height int64
	for _, r := range reports {
		height = max(height, r.state().Height)
		// Kubernetes replaces no pod that may still run.
		if advice := PodAdvice(r.pod, time.Now()); !advice.Empty() && r.power > 0 && d.Cause == CauseTooLittlePower {
			d.Remedy, d.Command = advice, remedy.Command{}
			return
		}
	}
	switch upgrades := n.Status.Upgrades; {
	case len(upgrades) > 0 && !upgrades[0].Applied:
		// An upgrade also records which binaries must not run again, so only an upgrade ends this halt.
		d.Command = remedy.Upgrade()
		if d.Cause == CauseBinaryFails || d.Cause == CauseHaltHeight {
			d.Command = remedy.UpgradeTo("IMAGE")
		}
	case d.Cause == CauseHaltHeight && declaresHalt(n, height):
		d.Remedy, d.Command = remedy.Text("deploy the image that spec.upgrades has for this height"), remedy.Upgrade()
	}
}

// declaresHalt reports whether spec.upgrades has an upgrade that has not started, with the given halt height. A
// height of 0 means unknown, and matches any halt height.
func declaresHalt(n *v1alpha1.ValidatorNetwork, height int64) bool {
	return slices.ContainsFunc(n.Spec.Upgrades, func(u v1alpha1.UpgradeSpec) bool {
		started := slices.ContainsFunc(n.Status.Upgrades, func(s v1alpha1.UpgradeStatus) bool { return s.Name == u.Name })
		return u.HaltHeight > 0 && !started &&
			(height == 0 || u.HaltHeight == height)
	})
}

// adviseCopy suggests copying the data of one node to a node whose app hash has diverged. A halted chain creates
// no snapshots, so a copy is the only repair.
func (d *Diagnosis) adviseCopy(reports []nodeReport, diverged []string) {
	sources := slices.DeleteFunc(slices.Clone(reports), func(r nodeReport) bool { return r.inspection.Height == 0 || r.leftover })
	if countResponding(reports) == 0 {
		d.Remedy = remedy.New("if no node of the chain works, %s; otherwise %s",
			remedy.RestoreData.As("restore the chain data from a backup"), d.Remedy)
	}
	if len(sources) == 0 {
		return
	}
	// Prefer a source that has not diverged. In a tie all nodes count as diverged, and the first is used.
	sound := slices.IndexFunc(sources, func(r nodeReport) bool { return !slices.Contains(diverged, r.name) })
	if i := slices.IndexFunc(sources, func(r nodeReport) bool { return r.servesData() && !slices.Contains(diverged, r.name) }); i >= 0 {
		sound = i
	}
	source := sources[max(sound, 0)]
	for _, r := range reports {
		rival := r.inspection.Height == source.inspection.Height && r.inspection.AppHash != source.inspection.AppHash
		if slices.Contains(diverged, r.name) && (rival || sound >= 0) {
			d.Remedy = remedy.New("if the state of %s is the right one, copy it to %s (otherwise swap the names), and then run doctor again", source.name, r.name)
			d.Command = remedy.Resync(r.name).With(operation.ParamFrom, source.name).With(operation.ParamKeepOld, true)
			if !source.servesData() {
				backup := remedy.RestoreData.As("restore the chain data of %s from a backup of its volume", r.name)
				d.Remedy, d.Command = remedy.New("if the state of %s is the right one, %s, and keep the current priv_validator_state.json",
					source.name, backup), remedy.Command{}
			}
			return
		}
	}
}

// servesData reports whether a node is synced with the current history, so that another node can be resynced from
// it.
func (r nodeReport) servesData() bool {
	return r.node != nil && r.node.Peers > 0 &&
		!r.node.CatchingUp && !r.leftover
}

// adviseRepair adds advice for damaged data. Such a node fails like one with a faulty binary, and only its log
// shows the difference.
func (d *Diagnosis) adviseRepair(reports []nodeReport, failing []string) {
	repair := remedy.RestoreData.As("use a backup of its volume").Advice()
	if i := slices.IndexFunc(reports, func(r nodeReport) bool { return r.servesData() && !slices.Contains(failing, r.name) }); i >= 0 {
		repair = remedy.New("run %s", remedy.Resync(failing[0]).With(operation.ParamFrom, reports[i].name))
	}
	d.Remedy = remedy.New("if the log of %s shows damaged data, %s; otherwise %s", failing[0], repair, d.Remedy)
}

// adviseHub adds advice for nodes whose only peer is failing. Restarting them would not reconnect them.
func (d *Diagnosis) adviseHub(failing []string) {
	if len(failing) > 0 {
		d.Remedy = remedy.New("if their only peer is %s, %s first; otherwise %s",
			failing[0], remedy.FixNode.As("fix that failing node"), d.Remedy)
	}
}
