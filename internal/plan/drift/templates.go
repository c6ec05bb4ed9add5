package drift

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// commitApplyTime is how long a GitOps tool may take to apply all objects of a Git commit. One commit may put a new
// image into a pod template, and add the entry of spec.upgrades for that image. If the template arrives first, it looks
// like an ordinary change. So a roll waits this long, to avoid deploying the image before its upgrade.
const commitApplyTime = 15 * time.Second

// reportPendingTemplates reports pod templates that are not deployed yet. It selects a roll (a rolling restart) if
// there is nothing else to repair.
func (f *finder) reportPendingTemplates() {
	outdatedPods := map[string]int{} // the number of pods, by workload
	var outdated roster.Ordinals
	for _, ordinal := range f.nextToRoll() {
		// A pod from before an upgrade is reported with that upgrade.
		if node := f.observed.NodeStates.ByOrdinal[ordinal]; node.IsOutdated && node.IsRolloutPaused && rollout.UpgradeThatOutdatesPod(f.vnet, node) == nil {
			outdatedPods[f.layout.Workload(ordinal).String()]++
			outdated = append(outdated, ordinal)
		}
	}
	if len(outdated) == 0 {
		return
	}
	state, blocker := f.rolloutBlocker(outdated)
	action := cmp.Or(blocker, remedy.Text("repair: roll out to one validator at a time"))
	// shouldDeploy is true if the user has asked for automatic deployment, whether or not that request takes effect.
	// Rolls reports only a request that takes effect. For example, it is false if spec.drift.roll is set under the
	// drift policy "report".
	shouldDeploy := f.vnet.Spec.Drift.Roll || f.vnet.Spec.Drift.Rolls()
	var advice remedy.Advice
	if state == network.RolloutBlocked || shouldDeploy && state == network.RolloutStaged {
		advice = blocker
	} else if state == network.RolloutStaged && len(slices.DeleteFunc(slices.Clone(outdated), f.lacksFutureImage)) == 0 && !f.templateHasFailed(outdated) {
		advice = remedy.New("it waits for %s", f.rollCommand(outdated))
	}
	for _, set := range slices.Sorted(maps.Keys(outdatedPods)) {
		observation := "has a new pod template that is pending for " + plan.CountNoun(outdatedPods[set], "pod")
		f.addWithRepairAndAdvice(TemplatePending, set, observation, action, advice)
	}
	f.Rollout = (network.RolloutProgress{State: state, Advice: action})
	switch {
	case f.Repair != nil || f.repairNeeded:
		f.Rollout.Advice = cmp.Or(blocker, remedy.Text("deferred until the other drift is repaired"))
	case blocker.IsEmpty():
		f.Repair, f.BlockedReason = &Repair{Operation: operation.Roll, DesiredCount: f.TargetCount, Changes: len(outdated)}, remedy.None
	case shouldDeploy:
		f.BlockedReason = cmp.Or(f.BlockedReason, blocker)
	}
}

// rolloutBlocker returns the rollout state of the given nodes' pending templates, and the reason why they are not
// deployed now. The reason is empty if they can be deployed.
func (f *finder) rolloutBlocker(nodes roster.Ordinals) (network.RolloutState, remedy.Advice) {
	var refusal error
	for _, ordinal := range nodes {
		refusal = cmp.Or(refusal, plan.CheckRevision(f.vnet, f.observed.NodeStates, ordinal,
			f.observed.NodeStates.ByOrdinal[ordinal].TemplateRevision, chain.Upgrade{}))
	}
	switch spec, withUpgradeImage := f.vnet.Spec.Drift, slices.DeleteFunc(slices.Clone(nodes), f.lacksFutureImage); {
	case len(withUpgradeImage) == len(nodes), len(withUpgradeImage) > 0 && !spec.Rolls():
		return network.RolloutStaged, remedy.New("not repaired: %s", fault.Message(refusal))
	case len(withUpgradeImage) > 0:
		return network.RolloutPending, remedy.New("deferred: %s", fault.Message(refusal))
	case refusal != nil && len(f.vnet.Status.Upgrades)+len(f.vnet.Spec.Upgrades) > 0:
		return network.RolloutBlocked, remedy.New("not repaired: %s", fault.Message(refusal))
	case len(f.options.RestartFailures.IfRolled) > 0:
		return network.RolloutBlocked, remedy.New("not repaired: %s", f.options.RestartFailures.IfRolled[0].Advice)
	case !spec.Rolls() && spec.Roll && spec.Templates == "":
		return network.RolloutStaged, remedy.Text("reported only: spec.drift.roll has no effect under the policy report; set spec.drift.templates to roll")
	case !spec.Rolls():
		return network.RolloutStaged, remedy.New("not repaired: run %s, or set spec.drift.templates to roll", f.rollCommand(nodes))
	}
	return f.rolloutDelay(nodes)
}

// rolloutDelay continues rolloutBlocker for templates that the drift policy allows Rollcall to deploy.
func (f *finder) rolloutDelay(nodes roster.Ordinals) (network.RolloutState, remedy.Advice) {
	predatesUpgrade := func(ordinal int) bool {
		return rollout.UpgradeThatOutdatesPod(f.vnet, f.observed.NodeStates.ByOrdinal[ordinal]) != nil
	}
	justApplied := func(ordinal int) bool {
		gitOps := f.observed.NodeStates.ByOrdinal[ordinal].GitOps
		return gitOps.Tool != "" && f.options.Now.Sub(gitOps.AppliedAt).Abs() < commitApplyTime
	}
	switch {
	case f.templateHasFailed(nodes):
		return network.RolloutBlocked, remedy.New("not repaired: a roll of this template failed; fix the template, or run %s", f.rollCommand(nodes))
	case f.options.Upgrades.PlannedName != "":
		return network.RolloutPending, remedy.Text("deferred until after " + f.options.Upgrades.PlannedName)
	case slices.ContainsFunc(plan.NodesToUpdate(f.vnet, f.observed, f.desired), predatesUpgrade): // the roll would be refused
		return network.RolloutPending, remedy.Text("deferred until all nodes have the binary of the last upgrade")
	case f.clusterWaitReason() != "":
		return network.RolloutPending, remedy.Text("deferred while " + f.clusterWaitReason())
	case f.isHalted() || f.hasStalledTransition:
		return network.RolloutPending, remedy.Text("deferred until all validators are signing")
	case f.options.Upgrades.TemplateDeferReason != "":
		return network.RolloutPending,
			remedy.New("deferred while %s; if the template does not belong to an upgrade, run %s", f.options.Upgrades.TemplateDeferReason, f.rollCommand(nodes))
	case len(plan.NeededForQuorum(f.observed, nodes)) > 0:
		return network.RolloutBlocked,
			remedy.New("not repaired: a restart would pause the chain; run %s", f.rollCommand(nodes).WithParameter(operation.ParamAllowPause, true))
	case slices.ContainsFunc(nodes, justApplied):
		return network.RolloutBeingApplied, remedy.Text("deferred until the whole commit is applied")
	case f.registerAndCheckDeferred(&Repair{Operation: operation.Roll, DesiredCount: f.TargetCount, Changes: len(nodes)}):
		return network.RolloutPending, deferredAction
	}
	return network.RolloutPending, remedy.None
}

// lacksFutureImage reports whether a node's pending template is unrelated to the future upgrades in spec.upgrades.
func (f *finder) lacksFutureImage(ordinal int) bool {
	state := f.observed.NodeStates.ByOrdinal[ordinal]
	return state.TemplateImage == workload.NodeContainer(state.Pod).Image || guardswitch.DisabledByTest("upgrade-revisions") ||
		!slices.ContainsFunc(rollout.FutureUpgrades(f.vnet), func(e v1alpha1.UpgradeSpec) bool { return e.Image == state.TemplateImage })
}

// rollCommand returns the command that deploys the pending templates of the given nodes. The command has --no-rollback
// if a user has requested one of those templates with that flag before.
func (f *finder) rollCommand(nodes roster.Ordinals) remedy.Command {
	return remedy.RollOutdated().WithParameter(operation.ParamNoRollback, slices.ContainsFunc(nodes, rollout.NewPlanner(f.vnet, f.observed.NodeStates).IsIrreversible))
}

// templateHasFailed reports whether a validator has failed to sign with the pending template of one of the given nodes.
// Such a template is not deployed again automatically: the validator would miss blocks in each attempt, until the chain
// jailed it.
func (f *finder) templateHasFailed(nodes roster.Ordinals) bool {
	if guardswitch.DisabledByTest("failed-revisions") {
		return false
	}
	return rollout.NewPlanner(f.vnet, f.observed.NodeStates).HasFailedTemplate(nodes...) || f.lastRollHasFailed()
}
