package planning

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// RecordEmptyPlan reports that there is nothing to do. It records an empty plan, so that the later steps of this run do
// not execute the plan of an earlier run.
func RecordEmptyPlan(ctx context.Context, session *step.Session, reason string) (result step.Result, err error) {
	empty := &plan.Plan{Operation: string(session.Common.Operation)}
	encoded, err := json.Marshal(empty)
	if err == nil && session.LockHold != nil {
		err = RecordPlan(ctx, session, empty)
	}
	return step.Result{Message: "nothing to do: " + reason, Outputs: map[string]string{"plan": string(encoded)}}, err
}

// PrintPlan prints a plan.
func PrintPlan(session *step.Session, runPlan *plan.Plan) (step.Result, error) {
	if err := session.PrintPlan(runPlan); err != nil {
		return step.Result{}, err
	}
	encoded, err := json.Marshal(runPlan)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode plan: %w", err)
	}
	return step.Result{Message: runPlan.Summary(), Outputs: map[string]string{"plan": string(encoded)}}, nil
}

// PrintAndRecord prints a plan of restarts, checks the permission to delete each pod, and records the plan in the
// ValidatorNetwork's status. A dry run, which does not hold the network's lock, records nothing.
func PrintAndRecord(ctx context.Context, session *step.Session, runPlan *plan.Plan) (step.Result, error) {
	result, err := PrintPlan(session, runPlan)
	if err != nil || !session.HasRunPermissions() {
		return result, err
	}
	states, err := session.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	var checks []func() error
	for _, change := range runPlan.Changes {
		if pod := states.ByOrdinal[change.Ordinal].Pod; pod != nil && !runPlan.UpgradesInPlace() {
			checks = append(checks, func() error { return session.Workload.DryRunRestart(ctx, pod) })
		}
	}
	if err := session.RunChecks(checks...); err != nil || session.LockHold == nil {
		return result, err
	}
	if err := RecordPlan(ctx, session, runPlan); err != nil {
		return step.Result{}, err
	}
	if !runPlan.Empty() {
		session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventPlanned, result.Message)
	}
	return result, nil
}

// RecordPlan stores the plan in the ValidatorNetwork's status. It omits the details of a plan that
// is too long.
func RecordPlan(ctx context.Context, session *step.Session, runPlan *plan.Plan) error {
	stored := *runPlan
	stored.Domains = nil
	encoded, err := json.Marshal(stored)
	if err == nil && len(encoded) > plan.MaxRecordedBytes {
		stored.Changes, stored.Batches, stored.Delegations = nil, nil, nil
		encoded, err = json.Marshal(stored)
	}
	if err == nil && len(encoded) > plan.MaxRecordedBytes {
		stored.PodsToStart, stored.PodsToStop = nil, nil
		if runPlan.RollingRestart != nil {
			stored.RollingRestart = new(*runPlan.RollingRestart)
			stored.RollingRestart.Followers = nil
		}
		encoded, err = json.Marshal(stored)
	}
	if err != nil {
		return fmt.Errorf("encode plan: %w", err)
	}
	var changedNodes []string
	for _, change := range runPlan.Changes {
		changedNodes = append(changedNodes, session.Layout.Name(change.Ordinal))
	}
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	session.Network, err = session.Store.UpdateStatus(ctx, session.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		if rolling := runPlan.RollingRestart; rolling != nil && len(rolling.Revisions) > 0 {
			network.AcceptRollout(vnet, rolling.Revisions, rolling.NoRollback)
		}
		hasNewNodes := network.RecordChanged(vnet, session.Common.RunUID, changedNodes)
		return network.RecordPlan(vnet, session.Common.RunUID, string(encoded)) || hasNewNodes
	})
	return err
}
