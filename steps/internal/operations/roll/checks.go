package roll

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// This file has the checks that a rolling restart ("roll") must pass when it is planned.

// checkRestarts returns an error if a chain upgrade is imminent, or if any restart fails its safety checks. Otherwise
// it returns the transitions that the run would write now, by ordinal.
func checkRestarts(
	ctx context.Context, session *step.Session, observed *census.Census, rolling plan.RollingRestart, haltChange plan.HaltHeightChange,
) (map[int]*v1alpha1.Transition, error) {
	remaining := rolling.RemainingNodes(observed)
	if len(remaining) == 0 {
		return nil, nil
	}
	nextUpgrade, err := upgradeguard.RequireNoImminentUpgrade(ctx, session, observed)
	if fault.HasCode(err, fault.Refused) && len(haltChange.PodsToRestart) > 0 && nextUpgrade.Height == haltChange.Height {
		err = nil // this roll sets the halt height of that upgrade, so it must run
	}
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(checkIrreversibleRetry(session, observed, rolling, remaining),
		checkSettingsNotRejected(session, observed, remaining, haltChange)); err != nil {
		return nil, err
	}
	var checks []func() error
	var mutex sync.Mutex
	transitions := map[int]*v1alpha1.Transition{}
	for _, ordinal := range slices.DeleteFunc(remaining, func(ordinal int) bool { return observed.Get(ordinal) == nil }) {
		checks = append(checks, func() error {
			record, err := gate.PlanRestart(ctx, session, observed, *observed.Get(ordinal),
				gate.RestartOptions{UseCurrentTemplate: rolling.DeploysTemplate, NoRollback: rolling.NoRollback, NextUpgrade: nextUpgrade})
			mutex.Lock()
			defer mutex.Unlock()
			transitions[ordinal] = record
			return err
		})
	}
	return transitions, session.RunChecks(checks...)
}

// checkIrreversibleRetry handles a pod template that was first deployed with --no-rollback, and has failed. It returns
// an error unless the user passes the flag again. A pod that fails with such a template is not rolled back. So each
// plain retry of the roll would break one more validator, and leave it broken.
func checkIrreversibleRetry(session *step.Session, observed *census.Census, rolling plan.RollingRestart, remaining roster.Ordinals) error {
	planner := rollout.NewPlanner(session.Network, observed.NodeStates)
	for _, o := range remaining {
		// BaseRevision is the revision that the node is known to work with. If the node already works with the
		// template, a restart deploys nothing new, and is allowed.
		failedIrreversibly := rolling.DeploysTemplate && !rolling.NoRollback &&
			planner.IsIrreversible(o) && planner.HasFailedTemplate(o)
		if failedIrreversibly && planner.BaseRevision(o) != observed.NodeStates.ByOrdinal[o].TemplateRevision {
			return fault.New(fault.Refused, "a validator did not sign with the pod template, which was requested with --no-rollback").
				WithAdvice("%s, then run: %s; to try the same template again without a rollback, run: %s",
					remedy.FixTemplate.WithText("fix the pod template"), remedy.RollOutdated(session.Common.Names...),
					remedy.RollOutdated(session.Common.Names...).WithParameter(operation.ParamNoRollback, true))
		}
	}
	return nil
}

// completePlan adds to a plan its warnings, and the time for which each new pod must stay ready. In a dry run it also
// makes the checks that a real run makes right before its first restart.
func completePlan(
	ctx context.Context, restartPacer *pacer, runner *restart.Runner, observed *census.Census, rollPlan *plan.Plan,
	transitions map[int]*v1alpha1.Transition,
) error {
	s := restartPacer.session
	if s.Common.Resume || len(rollPlan.Changes) == 0 {
		return nil
	}
	var restarts []restartcheck.Restart
	for _, ordinal := range slices.Sorted(maps.Keys(transitions)) {
		restarts = append(restarts, gate.RestartCheckInput(ordinal, transitions[ordinal]))
	}
	rollPlan.Warnings = append(rollPlan.Warnings,
		s.RestartChecker(observed.NodeStates).Warnings(ctx, restarts, diag.LivenessProbe, diag.ImageDigests)...)
	rollPlan.Warnings = append(rollPlan.Warnings, irreversibleEditWarnings(ctx, s, observed, transitions)...)
	if !rollPlan.RollingRestart.NoRollback && slices.ContainsFunc(slices.Collect(maps.Values(transitions)), network.MightMigrateData) {
		rollPlan.Warnings = append(rollPlan.Warnings,
			remedy.Text("the pod template was requested with --no-rollback before, so this roll does not roll it back either"))
	}
	if adapters.IsConsensusOnly(s.Network.Spec.Chain) {
		rollPlan.Warnings = append(rollPlan.Warnings, remedy.Text(adapters.NoJailDeadlineWarning))
	}
	firstOrdinal := rollPlan.Changes[0].Ordinal
	firstRestart := transitions[firstOrdinal]
	if firstRestart == nil || observed.IsHalted() {
		return nil
	}
	// A trial is the time for which a new pod must stay ready. Only a dry run, which does not hold the network's lock,
	// goes on to the checks below.
	if err := restartPacer.addTrialTimes(ctx, observed, rollPlan, transitions); err != nil || s.LockHold != nil {
		return err
	}
	if err := runner.PreviewJailRisk(ctx, observed, *observed.Get(firstOrdinal), firstRestart); err != nil {
		return err
	}
	pullWarnings, err := gate.CheckImagePulls(ctx, s, observed, restarts...)
	if !s.HasRunPermissions() { // the kubectl plugin prints no log, so the user would not see these warnings
		rollPlan.Warnings = append(rollPlan.Warnings, pullWarnings...)
	}
	return err
}

// irreversibleEditWarnings names the edited ConfigMaps that a rollback would not restore.
func irreversibleEditWarnings(ctx context.Context, s *step.Session, observed *census.Census, transitions map[int]*v1alpha1.Transition) (warnings []remedy.Advice) {
	keeper, seen := configmaps.NewKeeper(s.Clients, s.Network, observed.NodeStates), map[string]bool{}
	for _, ordinal := range slices.Sorted(maps.Keys(transitions)) {
		cluster := s.Layout.Cluster(ordinal)
		for _, name := range transitions[ordinal].ConfigMaps {
			if seen[cluster+"/"+name] || transitions[ordinal].NoRollback {
				continue
			}
			seen[cluster+"/"+name] = true
			if edit, err := keeper.ReadEdit(ctx, cluster, name); err == nil && edit.Obstacle != "" {
				warnings = append(warnings, remedy.New("a rollback would not restore the edited ConfigMap %s, because %s; if a node fails, revert the edit yourself",
					name, edit.Obstacle))
			}
		}
	}
	return warnings
}

// checkSettingsNotRejected returns an error if a roll would skip a node whose unfinished restart has failed with the changed settings,
// and give them to other nodes.
func checkSettingsNotRejected(session *step.Session, observed *census.Census, remaining roster.Ordinals, haltChange plan.HaltHeightChange) error {
	if haltChange.IsRemoval() { // without this roll, the other validators would stop at the halt height
		return nil
	}
	var rejection error
	for _, ordinal := range network.NodesInTransition(session.Network) {
		if err := gate.CheckSettingsAccepted(observed.NodeStates, ordinal); err != nil {
			if remaining.Has(ordinal) {
				return nil // the user tries that node again
			}
			rejection = cmp.Or(rejection, err)
		}
	}
	return rejection
}
