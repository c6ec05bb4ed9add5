package drift

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// commitTime is how long a GitOps tool may take to apply the other objects of a Git commit, such as the
// spec.upgrades entry for a new image.
const commitTime = 15 * time.Second

// template reports pod templates that are not deployed yet. It selects a roll (a rolling restart) if there is
// nothing else to repair.
func (f *finder) template() {
	lack := map[string]int{} // by StatefulSet
	var waiting roster.Ordinals
	for _, o := range f.nextToRoll() {
		// A pod from before an upgrade is reported with that upgrade.
		if unit := f.c.Units.Each[o]; unit.Old && unit.Paused && rollout.PodPredates(f.n, unit) == nil {
			lack[f.order.Workload(o).String()]++
			waiting = append(waiting, o)
		}
	}
	if len(waiting) == 0 {
		return
	}
	state, obstacle := f.obstacle(waiting)
	answer := cmp.Or(obstacle, remedy.Text("repair: roll out to one validator at a time"))
	expected := f.n.Spec.Drift.Roll || f.n.Spec.Drift.Rolls()
	var why remedy.Advice
	if state == network.RolloutBlocked || expected && state == network.RolloutStaged {
		why = obstacle
	}
	for _, set := range slices.Sorted(maps.Keys(lack)) {
		found := "has a new pod template that is pending for " + plan.Count(lack[set], "pod")
		f.Differences = append(f.Differences, Difference{Kind: TemplateWaits, Subject: set, Found: found, Answer: answer, Next: why})
	}
	f.Rollout = (network.RolloutProgress{State: state, Answer: answer})
	switch {
	case f.Repair != nil || f.needed:
		f.Rollout.Answer = cmp.Or(obstacle, remedy.Text("deferred until the other drift is repaired"))
	case obstacle.Empty():
		f.Repair, f.Blocked = &Repair{Operation: operation.Roll, Wanted: f.Target, Changes: len(waiting)}, remedy.None
	case expected:
		f.Blocked = cmp.Or(f.Blocked, obstacle)
	}
}

// obstacle returns why the pending templates of some nodes are not deployed now. The advice is empty if they can
// be.
func (f *finder) obstacle(waiting roster.Ordinals) (network.RolloutState, remedy.Advice) {
	var refusal error
	for _, o := range waiting {
		refusal = cmp.Or(refusal, plan.RefuseRevision(f.n, f.c.Units, o, f.c.Units.Each[o].Template, chain.Upgrade{}))
	}
	switch spec, ofUpgrade := f.n.Spec.Drift, slices.DeleteFunc(slices.Clone(waiting), f.lacksFutureImage); {
	case len(ofUpgrade) == len(waiting), len(ofUpgrade) > 0 && !spec.Rolls():
		return network.RolloutStaged, remedy.New("not repaired: %s", fault.Message(refusal))
	case len(ofUpgrade) > 0:
		return network.RolloutPending, remedy.New("deferred: %s", fault.Message(refusal))
	case refusal != nil && len(f.n.Status.Upgrades)+len(f.n.Spec.Upgrades) > 0:
		return network.RolloutBlocked, remedy.New("not repaired: %s", fault.Message(refusal))
	case len(f.o.Restarts.Roll) > 0:
		return network.RolloutBlocked, remedy.New("not repaired: %s", f.o.Restarts.Roll[0].Fix)
	case !spec.Rolls() && spec.Roll && spec.Templates == "":
		return network.RolloutStaged, remedy.Text("reported only: spec.drift.roll has no effect under the policy report; set spec.drift.templates to roll")
	case !spec.Rolls():
		return network.RolloutStaged, remedy.New("not repaired: run %s, or set spec.drift.templates to roll", f.roll(waiting))
	}
	return f.delay(waiting)
}

// delay is the part of obstacle for templates that the drift policy allows reconcile to deploy.
func (f *finder) delay(waiting roster.Ordinals) (network.RolloutState, remedy.Advice) {
	outdated := func(o int) bool { return rollout.PodPredates(f.n, f.c.Units.Each[o]) != nil }
	justApplied := func(o int) bool {
		g := f.c.Units.Each[o].GitOps
		return g.Tool != "" && f.o.Now.Sub(g.AppliedAt).Abs() < commitTime
	}
	switch {
	case f.failed(waiting):
		return network.RolloutBlocked, remedy.New("not repaired: a roll of this template failed; fix the template, or run %s", f.roll(waiting))
	case f.o.Upgrades.Planned != "":
		return network.RolloutPending, remedy.Text("deferred until after " + f.o.Upgrades.Planned)
	case slices.ContainsFunc(plan.Covered(f.n, f.c, f.wanted), outdated): // the roll would be refused
		return network.RolloutPending, remedy.Text("deferred until all nodes have the binary of the last upgrade")
	case f.awaitedCluster() != "":
		return network.RolloutPending, remedy.Text("deferred while " + f.awaitedCluster())
	case f.halted() || f.stalled:
		return network.RolloutPending, remedy.Text("deferred until all validators are signing")
	case f.o.Upgrades.Hold != "":
		return network.RolloutPending,
			remedy.New("deferred while %s; if the template does not belong to an upgrade, run %s", f.o.Upgrades.Hold, f.roll(waiting))
	case len(plan.Indispensable(f.c, waiting)) > 0:
		return network.RolloutBlocked,
			remedy.New("not repaired: a restart would pause the chain; run %s", f.roll(waiting).With(operation.ParamAllowPause, true))
	case slices.ContainsFunc(waiting, justApplied):
		return network.RolloutArriving, remedy.Text("deferred until the whole commit is applied")
	case f.defers(&Repair{Operation: operation.Roll, Wanted: f.Target, Changes: len(waiting)}):
		return network.RolloutPending, deferralNote
	}
	return network.RolloutPending, remedy.None
}

// lacksFutureImage reports whether a node's pending template is unrelated to the future upgrades in spec.upgrades.
func (f *finder) lacksFutureImage(ordinal int) bool {
	unit := f.c.Units.Each[ordinal]
	return unit.Image == workload.NodeContainer(unit.Pod).Image || control.Disabled("upgrade-revisions") ||
		!slices.ContainsFunc(rollout.FutureUpgrades(f.n), func(e v1alpha1.UpgradeSpec) bool { return e.Image == unit.Image })
}

// roll returns the command that deploys the pending templates of some nodes, as they were requested.
func (f *finder) roll(waiting roster.Ordinals) remedy.Command {
	return remedy.Roll().With(operation.ParamNoRollback, slices.ContainsFunc(waiting, rollout.Of(f.n, f.c.Units).Irreversible))
}

// failed reports whether a validator has failed to sign with one of the waiting templates. Repeated attempts would
// get it jailed.
func (f *finder) failed(waiting roster.Ordinals) bool {
	if control.Disabled("failed-revisions") {
		return false
	}
	if rollout.Of(f.n, f.c.Units).FailedBefore(waiting...) {
		return true
	}
	// Earlier releases recorded a failed template only in the last operation.
	if !f.lastFailed(operation.Roll, fault.TimedOut) {
		return false
	}
	p, err := plan.Recorded(f.n.Status.LastOperation)
	return err == nil && p.Rolling != nil && p.Rolling.Template == f.c.Units.Templates(p.Rolling.Ordinals)
}
