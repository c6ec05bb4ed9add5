package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/runs"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/upgrade"
	"github.com/rollcall-dev/rollcall/steps/roll"
	"github.com/rollcall-dev/rollcall/steps/run"
)

// repair has the operation run, and waits for its end.
func repair(ctx context.Context, s *step.Session, c Settings, o *Outcome) error {
	r, token := *o.Report.Repair, o.token
	limit := c.RepairTimeout.At(o.Report.Interval)
	if r.Operation == plan.Upgrade {
		c.ReadyTimeout = cmp.Or(c.ReadyTimeout, roll.MigrationLimit)
		limit = max(limit, upgrade.Near+c.ReadyTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	user := cmp.Or(s.Common.User, "reconcile")
	reason := "drift: " + o.Report.Reason()
	what := r.String()
	client, err := runs.Connect(s.Config, s.Clients.Namespace)
	if err != nil {
		return err
	}
	parameters := map[string]string{
		"operation": r.Operation, "validators": strconv.Itoa(r.Wanted), "afterToken": afterToken(token), "user": user, "reason": reason,
	}
	if r.Resume {
		parameters["resume"] = "true"
	}
	name, fresh, err := client.Submit(ctx, request(s.Network.Name, c, token, parameters))
	if errors.Is(err, runs.ErrNoArgo) {
		s.Log.Info("no Argo here: the repair runs in this process", "repair", what, "reason", reason)
		return repairHere(ctx, s, c, token, what, reason, o)
	}
	if err != nil {
		return err
	}
	o.Workflow = name
	if fresh {
		s.Log.Info("submitted a workflow", "workflow", name, "repair", what, "reason", reason)
		s.Event(ctx, network.Normal, "Repairing", fmt.Sprintf("%s: submitted workflow %s", what, name))
	} else {
		s.Log.Info("another reconcile submitted the workflow", "workflow", name)
	}
	if err := client.Taken(ctx, name, untakenLimit); runs.Untaken(err) && ctx.Err() == nil {
		s.Event(ctx, network.Warning, "NoController", err.Error())
		if token == 0 { // nothing would keep a controller that comes later from running it too
			o.Ending, o.Message, o.Failure = Failed, what+" doesn't begin: "+step.Line(err), err
			return nil
		}
		s.Log.Warn("the repair runs in this process; the workflow is refused if a controller takes it later", "repair", what, "why", step.Line(err))
		o.Workflow = ""
		return repairHere(ctx, s, c, token, what, reason, o)
	}
	phase := wfv1.WorkflowUnknown
	end, err := client.Follow(ctx, name, func(w *wfv1.Workflow) {
		if w.Status.Phase != phase {
			phase = w.Status.Phase
			s.Log.Info("waiting: repair", "workflow", name, "phase", string(phase), "progress", string(w.Status.Progress))
		}
	})
	if err != nil {
		return err
	}
	n, err := s.Store.Get(ctx)
	if err != nil {
		return err
	}
	switch end = end.Recorded(n); {
	case end.Succeeded:
		o.Ending, o.Message = Repaired, fmt.Sprintf("%s by workflow %s", what, name)
	case end.Busy():
		o.Ending, o.Message = Busy, fmt.Sprintf("nothing done: workflow %s met another run", name)
	default:
		o.Ending, o.Message = Failed, fmt.Sprintf("%s by workflow %s failed: %s", what, name, end.Message)
		o.Failure = fault.New(fault.Unexpected, "%s", o.Message).Hint("look at it: argo get -n %s %s", s.Clients.Namespace, name)
	}
	return nil
}

// untakenLimit is how long a repair's workflow may be without a controller.
const untakenLimit = 15 * time.Second

// request is the repair's run. One decision is one run: every run raises the token.
func request(name string, c Settings, token int64, parameters map[string]string) runs.Request {
	r := runs.Request{Name: fmt.Sprintf("repair-%s-%d", name, token+1), Template: "repair", Network: name, Parameters: parameters}
	if c.InstanceID != "" {
		r.Instance = &c.InstanceID
	}
	for parameter, d := range map[string]time.Duration{"readyTimeout": c.ReadyTimeout, "troubleAfter": c.TroubleAfter} {
		if d > 0 {
			parameters[parameter] = d.String()
		}
	}
	return r
}

// afterToken is the parameter of that name; a lock that was never taken has none.
func afterToken(token int64) string {
	if token == 0 {
		return ""
	}
	return strconv.FormatInt(token, 10)
}

// repairHere runs the repair's steps in this process.
func repairHere(ctx context.Context, s *step.Session, c Settings, token int64, what, reason string, o *Outcome) error {
	s.Event(ctx, network.Normal, "Repairing", what+": run by reconcile itself")
	r := o.Report.Repair
	_, err := run.Operate(ctx, s, run.Decision{Operation: step.Operation(r.Operation), Wanted: r.Wanted, AfterToken: token, Reason: reason, Resume: r.Resume, ReadyTimeout: c.ReadyTimeout})
	switch {
	case fault.Is(err, fault.LockBusy):
		o.Ending, o.Message = Busy, "nothing done: another run was faster: "+step.Line(err)
	case err != nil:
		o.Ending, o.Message, o.Failure = Failed, what+" failed: "+step.Line(err), err
	default:
		o.Ending, o.Message = Repaired, what
	}
	return nil
}
