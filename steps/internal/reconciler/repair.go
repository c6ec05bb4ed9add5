package reconciler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// This file runs a repair: the operation that reconcile has chosen to correct a difference between the desired and the
// observed state. It submits an Argo Workflow, or runs the steps in this process if Argo is not available.
//
// The network's lock has a fencing token, a number that rises with each acquisition. A repair carries the token that
// the lock had when reconcile chose the repair. If the lock has a higher token when the repair starts, another run may
// have changed the network in between, and the repair is refused. The token 0 means that the lock was never acquired; a
// repair with that token is not checked.

// Decision describes an operation that reconcile has chosen, and that runs without a Workflow or Job.
type Decision struct {
	Operation  step.Operation
	Wanted     int   // the desired number of validators
	AfterToken int64 // the fencing token on which the decision is based; see acquirelock.Config
	Reason     string
	Resume     bool // the operation only finishes the work of an interrupted run
	// ReadyTimeout is how long an upgrade waits for a pod to become ready. 0 selects the default.
	ReadyTimeout time.Duration
}

// OperationRunner runs the steps of an operation in this process.
type OperationRunner func(context.Context, *step.Session, Decision) (step.Result, error)

// runRepair runs the operation that the report has chosen, and waits until it has ended.
func runRepair(ctx context.Context, s *step.Session, settings Settings, runOperation OperationRunner, outcome *Outcome) error {
	chosen, token := *outcome.Report.Repair, outcome.token
	limit := settings.RepairTimeout.DurationFor(outcome.Report.Interval)
	if operation.Get(chosen.Operation).WaitsForHeight { // an upgrade: allow for the wait until its height, and for the data migration
		settings.ReadyTimeout = cmp.Or(settings.ReadyTimeout, upgrade.DefaultMigrationTimeout)
		limit = max(limit, plan.ImminentWithin+settings.ReadyTimeout)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fault.New(fault.TimedOut, "the repair has reached its time limit of %s", limit).
		Wrap(context.DeadlineExceeded).
		WithAdvice("if it only needs longer, raise ROLLCALL_REPAIR_TIMEOUT; otherwise find the cause with: %s", remedy.Doctor()))
	defer cancel()
	user := cmp.Or(s.Common.User, "reconcile")
	reason := step.DriftReasonPrefix + outcome.Report.Reason()
	description := chosen.String()
	workflows, err := runs.NewWorkflows(s.Config, s.Clients.Namespace)
	if err != nil {
		return err
	}
	parameters := map[string]string{
		operation.ParamOperation: chosen.Operation, operation.ParamValidators: strconv.Itoa(chosen.DesiredCount),
		operation.ParamAfterToken: formatAfterToken(token), operation.ParamUser: user, operation.ParamReason: reason,
	}
	if chosen.IsResumption {
		parameters[operation.ParamResume] = "true"
	}
	err = submitAndFollow(ctx, s, workflows, repairRequest(s.Network.Name, settings, token, parameters), outcome)
	switch {
	case errors.Is(err, runs.ErrNoArgo):
		s.Log.Info("Argo is not installed: the repair runs in this process", "repair", description, "reason", reason)
	case errors.Is(err, runs.ErrNamesUsedUp):
		s.Log.Warn("the repair runs in this process", "repair", description, "why", err)
	case errors.Is(err, errNoProgress):
		outcome.Ending, outcome.Message = RunInProgress, "the repair is left to the next reconciliation: "+step.ErrorLine(err)
		return nil
	case errors.Is(err, errNotStarted), runs.IsNoController(err) && ctx.Err() == nil:
		if runs.IsNoController(err) {
			s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventNoController, err.Error())
		}
		// The Workflow exists, and may still start later. Normally it is safe to run the repair in this process anyway:
		// that raises the fencing token, so the late Workflow is refused. But a Workflow with the token 0 skips that
		// check, and would run the repair a second time.
		if token == 0 {
			outcome.Ending, outcome.Message, outcome.Failure = RepairFailed, description+" did not start: "+step.ErrorLine(err), err
			return nil
		}
		s.Log.Warn("the repair runs in this process; the workflow is refused if it starts later", "repair", description, "why", err)
		outcome.Workflow = ""
	default:
		return err
	}
	return repairInProcess(ctx, s, settings, runOperation, token, description, reason, outcome)
}

// submitAndFollow submits a repair's Workflow, waits for it, and stores how it ended in outcome.
func submitAndFollow(ctx context.Context, s *step.Session, runner runs.Runner, req runs.Request, outcome *Outcome) error {
	description := outcome.Report.Repair.String()
	submitted, err := runner.Submit(ctx, req)
	if err != nil {
		return err
	}
	outcome.Workflow = submitted.Name
	if submitted.AlreadyExisted {
		s.Log.Info("another reconciliation has already submitted the workflow", "workflow", submitted.Name)
	} else {
		s.Log.Info("submitted a workflow", "workflow", submitted.Name, "repair", description, "reason", req.Parameters[operation.ParamReason])
		s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventRepairing, fmt.Sprintf("%s: submitted %s", description, submitted))
	}
	logPhase := func(phase, progress string) {
		s.Log.Info("waiting: repair", "workflow", submitted.Name, "phase", phase, "progress", progress)
	}
	result, err := followRepair(ctx, s, runner, submitted, outcome.token, runs.FollowOptions{StartTimeout: startTimeout, OnPhaseChange: logPhase})
	if err != nil {
		return err
	}
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	result = result.CorrectedByStatus(n, operation.Name(outcome.Report.Repair.Operation))
	switch {
	case result.Succeeded:
		outcome.Ending, outcome.Message = Repaired, fmt.Sprintf("%s by %s", description, submitted)
	case result.IsLockBusy():
		outcome.Ending, outcome.Message = RunInProgress, fmt.Sprintf("nothing done: another run acquired the lock before %s", submitted)
	default:
		outcome.Failure = fault.New(fault.Unexpected, "%s by %w", description, result.Err(submitted))
		outcome.Ending, outcome.Message = RepairFailed, step.ErrorLine(outcome.Failure)
	}
	return nil
}

// startTimeout is how long a repair's workflow may wait for a controller.
const startTimeout = 15 * time.Second

// repairRequest returns the request for a repair's Workflow. Its name contains the lock's fencing token, which every run
// increments, so one decision creates at most one Workflow.
func repairRequest(networkName string, settings Settings, token int64, parameters map[string]string) runs.Request {
	req := runs.Request{Name: runs.RepairWorkflowName(networkName, token), Template: operation.RepairName, Network: networkName, Parameters: parameters}
	if settings.InstanceID != "" {
		req.InstanceID = &settings.InstanceID
	}
	timeouts := map[string]time.Duration{operation.ParamReadyTimeout: settings.ReadyTimeout, operation.ParamTroubleAfter: settings.TroubleAfter}
	for parameter, duration := range timeouts {
		if duration > 0 {
			parameters[parameter] = duration.String()
		}
	}
	return req
}

// formatAfterToken formats the value of the Workflow parameter operation.ParamAfterToken. The value is empty if the
// lock was never acquired.
func formatAfterToken(token int64) string {
	if token == 0 {
		return ""
	}
	return strconv.FormatInt(token, 10)
}

// repairInProcess runs the repair's steps in this process.
func repairInProcess(
	ctx context.Context, s *step.Session, settings Settings, runOperation OperationRunner, token int64, description, reason string, outcome *Outcome,
) error {
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventRepairing, description+": running in the reconcile process")
	chosen := outcome.Report.Repair
	repairSession := *s
	repairSession.Common.Repair = true
	_, err := runOperation(ctx, &repairSession, Decision{
		Operation: step.Operation(chosen.Operation), Wanted: chosen.DesiredCount, AfterToken: token,
		Reason: reason, Resume: chosen.IsResumption, ReadyTimeout: settings.ReadyTimeout,
	})
	switch {
	case fault.HasCode(err, fault.LockBusy):
		outcome.Ending, outcome.Message = RunInProgress, "nothing done: another run acquired the lock first: "+step.ErrorLine(err)
	case err != nil:
		outcome.Ending, outcome.Message, outcome.Failure = RepairFailed, description+" failed: "+step.ErrorLine(err), err
	default:
		outcome.Ending, outcome.Message = Repaired, description
	}
	return nil
}
