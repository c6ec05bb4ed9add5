// Package run runs all steps of an operation in one process. All Jobs and Argo workflows use it, except for the default
// scale-up and scale-down workflows, which run a container for each step.
//
// The steps, their order and their safety checks are the same as with a container for each step.
// The lock is released on every exit. If the process is killed, the next run takes the lock over.
// A retry of a Workflow or Job whose operation has already succeeded only releases the lock.
package run

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
	"github.com/rollcall-dev/rollcall/steps/acquirelock"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
	"github.com/rollcall-dev/rollcall/steps/loadkeys"
	"github.com/rollcall-dev/rollcall/steps/releaselock"
	"github.com/rollcall-dev/rollcall/steps/roll"
)

// Config holds the step's settings. Each step of the operation also reads its own environment variables.
type Config struct{ step.Common }

// Step is the run command.
var Step = step.New("run", "run all steps of an operation in one process", run)

func run(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	succeeded, err := earlierSuccess(ctx, s)
	switch {
	case err != nil:
		return step.Result{}, err
	case succeeded != nil:
		res, err := runSteps(ctx, s, []step.Step{releaselock.Step}, 0, 1)
		res.Message = "an earlier attempt has succeeded: " + succeeded.Message
		return res, err
	}
	s = s.ShareStateAcrossSteps()
	if s.Common.Operation == operation.Scale {
		return runScale(ctx, s)
	}
	return runOperation(ctx, s, Chains[s.Common.Operation])
}

// runScale lets acquire-lock choose the direction, and then runs the other steps of that operation.
func runScale(ctx context.Context, s *step.Session) (step.Result, error) {
	acquired, err := runSteps(ctx, s, Chains[operation.ScaleUp], 0, 1)
	if err != nil {
		return acquired, err
	}
	s.Common.Operation = step.Operation(acquired.Outputs[acquirelock.OperationOutput])
	steps := Chains[s.Common.Operation]
	result, err := runSteps(ctx, s, steps, 1, len(steps))
	maps.Copy(acquired.Outputs, result.Outputs)
	result.Outputs = acquired.Outputs
	return result, err
}

// earlierSuccess returns the record of an earlier attempt of this Workflow or Job that has succeeded, or nil.
//
// Suppose that a scale-up finishes, and kubectl rollcall reports the success, but the pod is lost before Argo or
// Kubernetes learns the result. The user then runs a scale-down. Meanwhile Argo or Kubernetes retries the lost pod. If
// that retry repeated the scale-up, it would undo the scale-down.
func earlierSuccess(ctx context.Context, s *step.Session) (*v1alpha1.Operation, error) {
	isRetryable := s.Common.RunKind == "Workflow" || s.Common.RunKind == "Job"
	if !isRetryable || s.Common.DryRun {
		return nil, nil
	}
	vnet, err := s.Store.Get(ctx)
	if err != nil {
		return nil, err
	}
	return runs.FindSucceededOperation(vnet, s.Common.RunUID, s.Common.Operation), nil
}

// Operate runs an operation's steps in this process.
func Operate(ctx context.Context, s *step.Session, decision reconciler.Decision) (step.Result, error) {
	steps := slices.Clone(Chains[decision.Operation])
	for i := range steps {
		if steps[i].Name() == acquirelock.Step.Name() {
			// AfterToken is the lock's fencing token at the time when the repair was chosen.
			steps[i] = acquirelock.Step.With(acquirelock.Config{AfterToken: decision.AfterToken})
		}
		if steps[i].Name() == roll.Step.Name() && operation.Get(decision.Operation).WaitsForHeight && decision.ReadyTimeout > 0 {
			steps[i] = roll.WithReadyTimeout(decision.ReadyTimeout)
		}
	}
	return runOperation(ctx, s.ForOperation(decision.Operation, decision.Wanted, decision.Reason, decision.Resume), steps)
}

// maxHaltHeightRestarts limits how many rolling restarts one upgrade makes to set its halt height, in case another tool
// keeps removing the setting.
const maxHaltHeightRestarts = 3

// runOperation runs the steps in order. An upgrade starts over in two cases:
//   - Its halt height, the height at which the nodes stop for the upgrade, is not set on the nodes yet. A rolling
//     restart sets it first.
//   - The chain postpones the upgrade. The steps then run again to wait for the new height, unless the run only resumes
//     interrupted work.
func runOperation(ctx context.Context, session *step.Session, steps []step.Step) (step.Result, error) {
	if session.Common.Resume {
		// A resumed run, which only finishes the work of an interrupted run, skips load-keys. Otherwise a problem with
		// an unrelated Secret could keep a rollback from finishing. The key of each validator is still checked before
		// its restart, by package gate.
		steps = slices.DeleteFunc(slices.Clone(steps), func(s step.Step) bool { return s.Name() == loadkeys.Step.Name() })
	}
	for haltHeightRestarts := 0; ; {
		res, err := runSteps(ctx, session, steps, 0, len(steps))
		if errors.Is(err, upgrade.ErrHaltHeightUnset) && haltHeightRestarts < maxHaltHeightRestarts {
			haltHeightRestarts++
			// The rolling restart runs in resume mode, in which it restarts only the validators that lack the halt
			// height. It requests no change of the validator count.
			const keepValidatorCount, resume = 0, true
			rollSession := session.ForOperation(operation.Roll, keepValidatorCount, session.Common.Reason, resume)
			if res, err = runOperation(ctx, rollSession, Chains[operation.Roll]); err != nil {
				return res, err
			}
			continue
		}
		if !errors.Is(err, upgrade.ErrPostponed) || session.Common.Resume {
			return res, err
		}
		session.Log.Info("waiting without the lock", "reason", step.ErrorLine(err))
	}
}

// runSteps runs each step in steps[from:to] once, and combines their results. The first step of an operation acquires the lock, so
// runSteps releases the lock if a later step fails.
func runSteps(ctx context.Context, session *step.Session, steps []step.Step, from, to int) (combined step.Result, err error) {
	combined.Outputs = map[string]string{}
	for i := from; i < to; i++ {
		current := steps[i]
		res, err := current.In(ctx, session)
		if err != nil {
			err = fault.New(fault.CodeOf(err), "%s: %w", current.Name(), err)
			if i > 0 && !fault.HasCode(err, fault.LockLost) {
				err = errors.Join(err, releaseAfterFailure(ctx, session))
			}
			return combined, err
		}
		session.LoggerForStep(current.Name()).Info(res.Message, "done", i+1, "of", len(steps), step.RemediesAttr(res.Commands))
		maps.Copy(combined.Outputs, res.Outputs)
		if current.Name() == spool.VerificationStep {
			combined.Proof = res.Message
		}
		if current.Name() != releaselock.Step.Name() {
			combined.Message, combined.Commands = res.Message, res.Commands
		}
	}
	return combined, nil
}

// releaseTimeout bounds the release after a failure or a signal.
const releaseTimeout = 20 * time.Second

// releaseAfterFailure releases the lock after a step has failed, even if ctx is canceled.
func releaseAfterFailure(ctx context.Context, session *step.Session) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_, err := releaselock.Step.In(ctx, session)
	return err
}
