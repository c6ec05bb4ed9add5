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

// commitApplyTime is how long a GitOps tool may take to apply the other objects of a Git commit, such as the
// spec.upgrades entry for a new image.
const commitTime = 15 * time.Second

// reportPendingTemplates reports pod templates that are not deployed yet. It selects a roll (a rolling restart) if
// there is nothing else to repair.
func (f *finder) template() {
	outdatedPods := map[string]int{} // the number of pods, by workload
	var outdated roster.Ordinals
	for _, ordinal := range f.nextToRoll() {
		// A pod from before an upgrade is reported with that upgrade.
		if unit := f.c.Units.Each[ordinal]; unit.Old && unit.Paused && rollout.PodPredates(f.n, unit) == nil {
			outdatedPods[f.order.Workload(ordinal).String()]++
			outdated = append(outdated, ordinal)
		}
	}
	if len(outdated) == 0 {
		return
	}
	state, blocker := f.obstacle(outdated)
	action := cmp.Or(blocker, remedy.Text("repair: roll out to one validator at a time"))
	shouldDeploy := f.n.Spec.Drift.Roll || f.n.Spec.Drift.Rolls()
	var advice remedy.Advice
	if state == network.RolloutBlocked || shouldDeploy && state == network.RolloutStaged {
		advice = blocker
	}
	for _, set := range slices.Sorted(maps.Keys(outdatedPods)) {
		observation := "has a new pod template that is pending for " + plan.Count(outdatedPods[set], "pod")
		f.Differences = append(f.Differences, Difference{Kind: TemplateWaits, Subject: set, Found: observation, Answer: action, Next: advice})
	}
	f.Rollout = (network.RolloutProgress{State: state, Answer: action})
	switch {
	case f.Repair != nil || f.needed:
		f.Rollout.Answer = cmp.Or(blocker, remedy.Text("deferred until the other drift is repaired"))
	case blocker.Empty():
		f.Repair, f.Blocked = &Repair{Operation: operation.Roll, Wanted: f.Target, Changes: len(outdated)}, remedy.None
	case shouldDeploy:
		f.Blocked = cmp.Or(f.Blocked, blocker)
	}
}

// rolloutBlocker returns why the pending templates of the given nodes are not deployed now. The advice is empty if they
// can be deployed.
func (f *finder) obstacle(nodes roster.Ordinals) (network.RolloutState, remedy.Advice) {
	var refusal error
	for _, ordinal := range nodes {
		refusal = cmp.Or(refusal, plan.RefuseRevision(f.n, f.c.Units, ordinal, f.c.Units.Each[ordinal].Template, chain.Upgrade{}))
	}
	switch spec, withUpgradeImage := f.n.Spec.Drift, slices.DeleteFunc(slices.Clone(nodes), f.lacksFutureImage); {
	case len(withUpgradeImage) == len(nodes), len(withUpgradeImage) > 0 && !spec.Rolls():
		return network.RolloutStaged, remedy.New("not repaired: %s", fault.Message(refusal))
	case len(withUpgradeImage) > 0:
		return network.RolloutPending, remedy.New("deferred: %s", fault.Message(refusal))
	case refusal != nil && len(f.n.Status.Upgrades)+len(f.n.Spec.Upgrades) > 0:
		return network.RolloutBlocked, remedy.New("not repaired: %s", fault.Message(refusal))
	case len(f.o.Restarts.Roll) > 0:
		return network.RolloutBlocked, remedy.New("not repaired: %s", f.o.Restarts.Roll[0].Fix)
	case !spec.Rolls() && spec.Roll && spec.Templates == "":
		return network.RolloutStaged, remedy.Text("reported only: spec.drift.roll has no effect under the policy report; set spec.drift.templates to roll")
	case !spec.Rolls():
		return network.RolloutStaged, remedy.New("not repaired: run %s, or set spec.drift.templates to roll", f.roll(nodes))
	}
	return f.delay(nodes)
}

// rolloutDelay continues rolloutBlocker for templates that the drift policy allows Rollcall to deploy.
func (f *finder) delay(nodes roster.Ordinals) (network.RolloutState, remedy.Advice) {
	predatesUpgrade := func(ordinal int) bool { return rollout.PodPredates(f.n, f.c.Units.Each[ordinal]) != nil }
	justApplied := func(ordinal int) bool {
		gitOps := f.c.Units.Each[ordinal].GitOps
		return gitOps.Tool != "" && f.o.Now.Sub(gitOps.AppliedAt).Abs() < commitTime
	}
	switch {
	case f.failed(nodes):
		return network.RolloutBlocked, remedy.New("not repaired: a roll of this template failed; fix the template, or run %s", f.roll(nodes))
	case f.o.Upgrades.Planned != "":
		return network.RolloutPending, remedy.Text("deferred until after " + f.o.Upgrades.Planned)
	case slices.ContainsFunc(plan.Covered(f.n, f.c, f.wanted), predatesUpgrade): // the roll would be refused
		return network.RolloutPending, remedy.Text("deferred until all nodes have the binary of the last upgrade")
	case f.awaitedCluster() != "":
		return network.RolloutPending, remedy.Text("deferred while " + f.awaitedCluster())
	case f.halted() || f.stalled:
		return network.RolloutPending, remedy.Text("deferred until all validators are signing")
	case f.o.Upgrades.Hold != "":
		return network.RolloutPending,
			remedy.New("deferred while %s; if the template does not belong to an upgrade, run %s", f.o.Upgrades.Hold, f.roll(nodes))
	case len(plan.Indispensable(f.c, nodes)) > 0:
		return network.RolloutBlocked,
			remedy.New("not repaired: a restart would pause the chain; run %s", f.roll(nodes).With(operation.ParamAllowPause, true))
	case slices.ContainsFunc(nodes, justApplied):
		return network.RolloutArriving, remedy.Text("deferred until the whole commit is applied")
	case f.defers(&Repair{Operation: operation.Roll, Wanted: f.Target, Changes: len(nodes)}):
		return network.RolloutPending, deferralNote
	}
	return network.RolloutPending, remedy.None
}

// lacksFutureImage reports whether a node's pending template is unrelated to the future upgrades in spec.upgrades.
func (f *finder) lacksFutureImage(ordinal int) bool {
	state := f.c.Units.Each[ordinal]
	return state.Image == workload.NodeContainer(state.Pod).Image || control.Disabled("upgrade-revisions") ||
		!slices.ContainsFunc(rollout.FutureUpgrades(f.n), func(e v1alpha1.UpgradeSpec) bool { return e.Image == state.Image })
}

// rollCommand returns the command that deploys the pending templates of the given nodes. It keeps noRollback if a
// template was requested with that parameter.
func (f *finder) roll(nodes roster.Ordinals) remedy.Command {
	return remedy.Roll().With(operation.ParamNoRollback, slices.ContainsFunc(nodes, rollout.Of(f.n, f.c.Units).Irreversible))
}

// templateHasFailed reports whether a validator has failed to sign with the pending template of one of the given nodes.
// Repeated attempts would get the validator jailed.
func (f *finder) failed(nodes roster.Ordinals) bool {
	if control.Disabled("failed-revisions") {
		return false
	}
	if rollout.Of(f.n, f.c.Units).FailedBefore(nodes...) {
		return true
	}
	// Earlier releases recorded a failed template only in the last operation.
	if !f.lastFailed(operation.Roll, fault.TimedOut) {
		return false
	}
	recorded, err := plan.Recorded(f.n.Status.LastOperation)
	return err == nil && recorded.Rolling != nil && recorded.Rolling.Template == f.c.Units.Templates(recorded.Rolling.Ordinals)
}
