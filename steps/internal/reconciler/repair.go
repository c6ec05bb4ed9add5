package reconciler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Decision describes an operation that reconcile has chosen, and that runs without a Workflow or Job.
type Decision struct {
	Operation  step.Operation
	Wanted     int   // the desired number of validators
	AfterToken int64 // the fencing token on which the decision is based; see acquirelock.Config
	Reason     string
	Resume     bool // only finishes the work of an interrupted run
	// ReadyTimeout replaces the default of an upgrade; 0 keeps it.
	ReadyTimeout time.Duration
}

// Operate runs the steps of an operation in this process.
type Operate func(context.Context, *step.Session, Decision) (step.Result, error)

// repair runs the operation that the report has chosen, and waits until it has ended.
func repair(ctx context.Context, s *step.Session, c Settings, operate Operate, o *Outcome) error {
	r, token := *o.Report.Repair, o.token
	limit := c.RepairTimeout.At(o.Report.Interval)
	if operation.Of(r.Operation).WaitsForHeight {
		c.ReadyTimeout = cmp.Or(c.ReadyTimeout, upgrade.MigrationLimit)
		limit = max(limit, upgrade.Near+c.ReadyTimeout)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fault.New(fault.TimedOut, "the repair has reached its time limit of %s", limit).Wrap(context.DeadlineExceeded).
		Hint("if it only needs longer, raise ROLLCALL_REPAIR_TIMEOUT; otherwise find the cause with: %s", remedy.Doctor()))
	defer cancel()
	user := cmp.Or(s.Common.User, "reconcile")
	reason := step.DriftReason + o.Report.Reason()
	what := r.String()
	workflows, err := runs.Connect(s.Config, s.Clients.Namespace)
	if err != nil {
		return err
	}
	parameters := map[string]string{
		operation.ParamOperation: r.Operation, operation.ParamValidators: strconv.Itoa(r.Wanted), operation.ParamAfterToken: afterToken(token),
		operation.ParamUser: user, operation.ParamReason: reason,
	}
	if r.Resume {
		parameters[operation.ParamResume] = "true"
	}
	err = repairWith(ctx, s, workflows, request(s.Network.Name, c, token, parameters), o)
	switch {
	case errors.Is(err, runs.ErrNoArgo):
		s.Log.Info("Argo is not installed: the repair runs in this process", "repair", what, "reason", reason)
	case errors.Is(err, errNoProgress), errors.Is(err, errNotStarted) && token == 0:
		o.Ending, o.Message = Busy, "the repair is left to the next reconciliation: "+step.Line(err)
		return nil
	case errors.Is(err, errNotStarted):
		s.Log.Warn("the repair runs in this process; the workflow is refused if it starts later", "repair", what, "why", err)
		o.Workflow = ""
	case runs.NoController(err) && ctx.Err() == nil:
		s.Event(ctx, network.Warning, "NoController", err.Error())
		if token == 0 { // without a token, a controller that starts later would repeat the repair
			o.Ending, o.Message, o.Failure = Failed, what+" did not start: "+step.Line(err), err
			return nil
		}
		s.Log.Warn("the repair runs in this process; the workflow is refused if a controller starts it later", "repair", what, "why", err)
		o.Workflow = ""
	default:
		return err
	}
	return repairInProcess(ctx, s, c, operate, token, what, reason, o)
}

// repairWith submits a repair, follows it, and records how it ended in o.
func repairWith(ctx context.Context, s *step.Session, runner runs.Runner, r runs.Request, o *Outcome) error {
	what := o.Report.Repair.String()
	submitted, err := runner.Submit(ctx, r)
	if err != nil {
		return err
	}
	o.Workflow = submitted.Name
	if submitted.Existing {
		s.Log.Info("another reconciliation has already submitted the workflow", "workflow", submitted.Name)
	} else {
		s.Log.Info("submitted a workflow", "workflow", submitted.Name, "repair", what, "reason", r.Parameters[operation.ParamReason])
		s.Event(ctx, network.Normal, "Repairing", fmt.Sprintf("%s: submitted %s", what, submitted))
	}
	end, err := follow(ctx, s, runner, submitted, o.token, runs.Watch{StartTimeout: startTimeout, Phase: func(phase, progress string) {
		s.Log.Info("waiting: repair", "workflow", submitted.Name, "phase", phase, "progress", progress)
	}})
	if err != nil {
		return err
	}
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	end = end.Recorded(n, o.Report.Repair.Operation)
	switch {
	case end.Succeeded:
		o.Ending, o.Message = Repaired, fmt.Sprintf("%s by %s", what, submitted)
	case end.Busy():
		o.Ending, o.Message = Busy, fmt.Sprintf("nothing done: another run acquired the lock before %s", submitted)
	default:
		o.Failure = fault.New(fault.Unexpected, "%s by %w", what, end.Err(submitted))
		o.Ending, o.Message = Failed, step.Line(o.Failure)
	}
	return nil
}

// startTimeout is how long a repair's workflow may wait for a controller.
const startTimeout = 15 * time.Second

// request returns the request for a repair's Workflow. Its name contains the lock's fencing token, which every run
// increments, so one decision creates at most one Workflow.
func request(name string, c Settings, token int64, parameters map[string]string) runs.Request {
	r := runs.Request{Name: runs.RepairName(name, token), Template: operation.RepairName, Network: name, Parameters: parameters}
	if c.InstanceID != "" {
		r.Instance = &c.InstanceID
	}
	for parameter, d := range map[string]time.Duration{operation.ParamReadyTimeout: c.ReadyTimeout, operation.ParamTroubleAfter: c.TroubleAfter} {
		if d > 0 {
			parameters[parameter] = d.String()
		}
	}
	return r
}

// afterToken formats the workflow parameter afterToken. It is empty for a lock that was never acquired.
func afterToken(token int64) string {
	if token == 0 {
		return ""
	}
	return strconv.FormatInt(token, 10)
}

// repairInProcess runs the repair's steps in this process.
func repairInProcess(ctx context.Context, s *step.Session, c Settings, operate Operate, token int64, what, reason string, o *Outcome) error {
	s.Event(ctx, network.Normal, "Repairing", what+": running in the reconcile process")
	r := o.Report.Repair
	repairing := *s
	repairing.Common.Repair = true
	_, err := operate(ctx, &repairing, Decision{
		Operation: step.Operation(r.Operation), Wanted: r.Wanted, AfterToken: token,
		Reason: reason, Resume: r.Resume, ReadyTimeout: c.ReadyTimeout,
	})
	switch {
	case fault.Is(err, fault.LockBusy):
		o.Ending, o.Message = Busy, "nothing done: another run acquired the lock first: "+step.Line(err)
	case err != nil:
		o.Ending, o.Message, o.Failure = Failed, what+" failed: "+step.Line(err), err
	default:
		o.Ending, o.Message = Repaired, what
	}
	return nil
}
