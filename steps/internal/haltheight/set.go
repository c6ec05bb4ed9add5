package haltheight

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file writes the halt height of an upgrade without a governance vote into the pod templates, or removes it. A
// rolling restart ("roll") then gives the changed templates to the pods.

// Set makes the halt height in the pod templates match spec.upgrades. Call it before a rolling restart of all
// validators. It returns a fresh snapshot of the pods and the chain, and the change that the pods still need. It
// changes nothing in a dry run, or if the user has named the validators to restart.
func Set(
	ctx context.Context, session *step.Session, timeouts readiness.Timeouts, snapshot *census.Census,
) (*census.Census, plan.HaltHeightChange, error) {
	session.ReadIgnoredHaltHeights(ctx, snapshot)
	change := plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators)
	if change.Empty() || session.LockHold == nil || len(session.Common.Names) > 0 {
		return snapshot, plan.HaltHeightChange{}, nil
	}
	var err error
	if change.Height > 0 {
		change, err = Check(ctx, session, snapshot)
		// If the halt height is rejected, the rolling restart continues without it, because the restart's other changes
		// may fix the cause.
		if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
			session.Log.Warn("this roll does not set the halt height", "error", err)
			return snapshot, plan.HaltHeightChange{}, nil
		}
	}
	if err == nil && change.AbandonedHeight > 0 {
		session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventHaltHeightAbandoned,
			"the halt height is removed from the nodes: "+step.ErrorLine(change.CheckNotTooLate(session.Network, snapshot)))
	}
	if err == nil {
		err = writeHaltHeight(ctx, session, restart.New(session, timeouts), snapshot.NodeStates, change)
	}
	if err == nil {
		snapshot, err = planning.TakeCensus(ctx, session)
	}
	if err == nil {
		session.ReadIgnoredHaltHeights(ctx, snapshot)
	}
	if err == nil && change.Height > 0 && session.Common.Resume {
		err = recheckTemplates(ctx, session, snapshot, change.PodsToRestart)
	}
	return snapshot, change, err
}

// recheckTemplates returns an error if a pod template was edited after Check checked it. The rolling restart
// would otherwise deploy that edit too, although no user has requested it.
func recheckTemplates(ctx context.Context, session *step.Session, snapshot *census.Census, nodes roster.Ordinals) error {
	for _, o := range nodes {
		if err := checkTemplate(ctx, session, snapshot, o); fault.HasCode(err, fault.Refused) {
			// The error is transient, so that the step is retried. In that retry, Check sees the edit, and
			// rejects the halt height.
			return fault.New(fault.Transient, "the pod template of %s was changed while the halt height was set", snapshot.DisplayName(o)).
				WithAdvice("%s", remedy.RunCommandAgain)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// writeHaltHeight changes the pod templates. When a run of the periodic reconciliation (Common.Resume) removes a halt
// height, writeHaltHeight also reverts any undeployed edits of the templates. The removal cannot wait for a user, and
// no user has asked to deploy the edits.
func writeHaltHeight(ctx context.Context, session *step.Session, runner *restart.Runner, states *workload.NodeStates, change plan.HaltHeightChange) error {
	var updates []workload.Update
	planner, seen := runner.RolloutPlanner(states), map[string]bool{}
	for _, ordinal := range slices.Concat(change.PodsToRestart, change.TemplatesToEdit) {
		state, update := states.ByOrdinal[ordinal], workload.Update{Ordinal: ordinal, HaltHeight: &change.Height, HaltVariable: change.Variables[ordinal]}
		if seen[state.TemplateRevision] {
			continue
		}
		seen[state.TemplateRevision] = true
		if change.Height == 0 && session.Common.Resume && change.PodsToRestart.Has(ordinal) {
			state.PodRevision = planner.BaseRevision(ordinal)
			if hasPendingChange, err := workload.HasPendingChange(ctx, session.Clients, state); err != nil {
				return err
			} else if hasPendingChange {
				update.BaseRevision = state.PodRevision
			}
		}
		if update.BaseRevision != "" || change.TemplatesToEdit.Has(ordinal) {
			updates = append(updates, update)
		}
	}
	if err := runner.ApplyWorkloadChanges(ctx, updates); err != nil {
		return err
	}
	gate.ReportReverted(ctx, session, states, updates)
	_, err := runner.ListNodeStates(ctx)
	return err
}
