package roll

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file has the checks that a rolling restart ("roll") must pass when it is planned. A transition is the record of
// one node's restart in the ValidatorNetwork's status.

// checkRestarts returns an error if a chain upgrade is imminent, or if any restart fails its safety checks. Otherwise
// it returns the transitions that the run would write now, by ordinal.
func checkRestarts(
	ctx context.Context, session *step.Session, snapshot *census.Census, rolling plan.RollingRestart, haltChange plan.HaltHeightChange,
) (map[int]*v1alpha1.Transition, error) {
	remaining := rolling.RemainingNodes(snapshot)
	if len(remaining) == 0 {
		return nil, nil
	}
	planned, err := upgrade.RequireNoImminentUpgrade(ctx, session, snapshot)
	if fault.HasCode(err, fault.Refused) && len(haltChange.PodsToRestart) > 0 && planned.Height == haltChange.Height {
		err = nil // this roll sets the halt height of that upgrade, so it must run
	}
	if err != nil {
		return nil, err
	}
	if err := checkIrreversibleRetry(session, snapshot, rolling, remaining); err != nil {
		return nil, err
	}
	var checks []func() error
	var mutex sync.Mutex
	transitions := map[int]*v1alpha1.Transition{}
	for _, ordinal := range slices.DeleteFunc(remaining, func(ordinal int) bool { return snapshot.Get(ordinal) == nil }) {
		checks = append(checks, func() error {
			record, err := gate.PlanRestart(ctx, session, snapshot, *snapshot.Get(ordinal),
				gate.RestartOptions{UseCurrentTemplate: rolling.DeploysTemplate, NoRollback: rolling.NoRollback, NextUpgrade: planned})
			mutex.Lock()
			defer mutex.Unlock()
			transitions[ordinal] = record
			return err
		})
	}
	return transitions, session.RunChecks(checks...)
}

// checkIrreversibleRetry handles a pod template that was first deployed with --no-rollback, and has failed. It returns
// an error unless the user passes the flag again. Otherwise each retry would break one more validator, with no way
// back.
func checkIrreversibleRetry(session *step.Session, snapshot *census.Census, rolling plan.RollingRestart, remaining roster.Ordinals) error {
	facts := rollout.NewPlanner(session.Network, snapshot.NodeStates)
	for _, o := range remaining {
		failedIrreversibly := rolling.DeploysTemplate && !rolling.NoRollback &&
			facts.IsIrreversible(o) && facts.HasFailedTemplate(o)
		if failedIrreversibly && facts.BaseRevision(o) != snapshot.NodeStates.ByOrdinal[o].TemplateRevision {
			return fault.New(fault.Refused, "a validator did not sign with the pod template, which was requested with --no-rollback").
				WithAdvice("%s, then run: %s; to try the same template again without a rollback, run: %s",
					remedy.FixTemplate.WithText("fix the pod template"), remedy.Roll(session.Common.Names...),
					remedy.Roll(session.Common.Names...).WithParameter(operation.ParamNoRollback, true))
		}
	}
	return nil
}

// completePlan adds to a plan its warnings, and the time for which each new pod must stay ready. In a dry run it also
// makes the checks that a real run makes right before its first restart.
func completePlan(
	ctx context.Context, pace *pacer, runner *restart.Runner, snapshot *census.Census, rollPlan *plan.Plan,
	transitions map[int]*v1alpha1.Transition,
) error {
	s := pace.session
	if s.Common.Resume || len(rollPlan.Changes) == 0 {
		return nil
	}
	var restarts []restartcheck.Restart
	for _, ordinal := range slices.Sorted(maps.Keys(transitions)) {
		restarts = append(restarts, gate.RestartCheckInput(ordinal, transitions[ordinal]))
	}
	rollPlan.Warnings = append(rollPlan.Warnings, s.RestartChecker(snapshot.NodeStates).Warnings(ctx, restarts, restartcheck.LivenessCheck, restartcheck.DigestsCheck)...)
	if !rollPlan.RollingRestart.NoRollback && slices.ContainsFunc(slices.Collect(maps.Values(transitions)), network.MayMigrateData) {
		rollPlan.Warnings = append(rollPlan.Warnings,
			remedy.Text("the pod template was requested with --no-rollback before, so this roll does not roll it back either"))
	}
	if adapters.IsConsensusOnly(s.Network.Spec.Chain) {
		rollPlan.Warnings = append(rollPlan.Warnings, remedy.Text(adapters.NoJailDeadlineWarning))
	}
	firstOrdinal := rollPlan.Changes[0].Ordinal
	t := transitions[firstOrdinal]
	if t == nil || snapshot.IsHalted() {
		return nil
	}
	if err := pace.addTrialTimes(ctx, snapshot, rollPlan, transitions); err != nil || s.LockHold != nil {
		return err
	}
	if err := runner.PreviewJailRisk(ctx, snapshot, *snapshot.Get(firstOrdinal), t); err != nil {
		return err
	}
	unchecked, err := gate.CheckImagePulls(ctx, s, snapshot, restarts...)
	if !s.HasRunPermissions() { // the kubectl plugin prints no log, so the user would not see these warnings
		rollPlan.Warnings = append(rollPlan.Warnings, unchecked...)
	}
	return err
}
