// Package run runs all steps of an operation in one process. Jobs and workflows use it, except
// the default entrypoints of scale-up and scale-down.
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

// Config of the step. Each step of the operation also reads its own variables.
type Config struct{ step.Common }

// Step is run.
var Step = step.New("run", "run all steps of an operation in one process", run)

func run(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	done, err := earlierSuccess(ctx, s)
	switch {
	case err != nil:
		return step.Result{}, err
	case done != nil:
		res, err := inOrder(ctx, s, []step.Step{releaselock.Step})
		res.Message = "an earlier attempt has succeeded: " + done.Message
		return res, err
	}
	return operate(ctx, s.Together(), Chains[s.Common.Operation])
}

// earlierSuccess returns the record of an earlier attempt that has succeeded, or nil. A pod that is
// lost after its last step is retried, although the plugin has already reported the success. To
// repeat the operation then could undo the user's next one.
func earlierSuccess(ctx context.Context, s *step.Session) (*v1alpha1.Operation, error) {
	if kind := s.Common.RunKind; kind != "Workflow" && kind != "Job" || s.Common.DryRun {
		return nil, nil
	}
	n, err := s.Store.Get(ctx)
	if err != nil {
		return nil, err
	}
	return runs.Succeeded(n, s.Common.RunUID, string(s.Common.Operation)), nil
}

// Decision describes an operation that the caller has chosen, and that runs without a Workflow or Job.
type Decision = reconciler.Decision

// Operate runs an operation's steps in this process.
func Operate(ctx context.Context, s *step.Session, d Decision) (step.Result, error) {
	steps := slices.Clone(Chains[d.Operation])
	for i := range steps {
		if steps[i].Name() == acquirelock.Step.Name() {
			steps[i] = acquirelock.Step.With(acquirelock.Config{AfterToken: d.AfterToken})
		}
		if steps[i].Name() == roll.Step.Name() && operation.Of(d.Operation).WaitsForHeight && d.ReadyTimeout > 0 {
			steps[i] = roll.WithReadyTimeout(d.ReadyTimeout)
		}
	}
	return operate(ctx, s.For(d.Operation, d.Wanted, d.Reason, d.Resume), steps)
}

// haltHeightRolls bounds the rolls of one upgrade, in case another tool keeps removing the halt height.
const haltHeightRolls = 3

// operate runs the steps in order. It repeats them whenever the chain postpones an upgrade, and after the rolling
// restart that sets an upgrade's halt height.
func operate(ctx context.Context, run *step.Session, steps []step.Step) (step.Result, error) {
	if run.Common.Resume {
		// A resumed run skips load-keys, so that an unrelated Secret cannot keep a rollback from finishing. Package gate
		// still checks the key of each validator that it restarts.
		steps = slices.DeleteFunc(slices.Clone(steps), func(s step.Step) bool { return s.Name() == loadkeys.Step.Name() })
	}
	for rolls := 0; ; {
		res, err := inOrder(ctx, run, steps)
		if errors.Is(err, upgrade.ErrHaltHeightUnset) && rolls < haltHeightRolls {
			rolls++
			// As a resumed roll, it restarts only the validators that lack the setting.
			if res, err = operate(ctx, run.For(operation.Roll, 0, run.Common.Reason, true), Chains[operation.Roll]); err != nil {
				return res, err
			}
			continue
		}
		if !errors.Is(err, upgrade.ErrPostponed) || run.Common.Resume {
			return res, err
		}
		run.Log.Info("waiting without the lock", "reason", step.Line(err))
	}
}

func inOrder(ctx context.Context, run *step.Session, steps []step.Step) (total step.Result, err error) {
	total.Outputs = map[string]string{}
	for i, s := range steps {
		res, err := s.In(ctx, run)
		if err != nil {
			err = fault.New(fault.CodeOf(err), "%s: %w", s.Name(), err)
			if i > 0 && !fault.Is(err, fault.LockLost) {
				err = errors.Join(err, release(ctx, run))
			}
			return total, err
		}
		run.LogOf(s.Name()).Info(res.Message, "done", i+1, "of", len(steps), step.Remedies(res.Commands))
		maps.Copy(total.Outputs, res.Outputs)
		if s.Name() == spool.ProvingStep {
			total.Proof = res.Message
		}
		if s.Name() != releaselock.Step.Name() {
			total.Message, total.Commands = res.Message, res.Commands
		}
	}
	return total, nil
}

// releaseTimeout bounds the release after a failure or a signal.
const releaseTimeout = 20 * time.Second

// release releases the lock after a step has failed, even if ctx is canceled.
func release(ctx context.Context, run *step.Session) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_, err := releaselock.Step.In(ctx, run)
	return err
}
