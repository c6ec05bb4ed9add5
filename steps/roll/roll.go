// Package roll is the step that restarts validators one after another, and gives them the current
// pod template. It also replaces the pods for an upgrade and for a key rotation.
//
// The next validator is restarted only when the previous validator signs again. The evidence is blocks above the height
// at which the new pod became ready, read from another validator's node. A validator that does not sign with a new
// template is rolled back, and the other validators are not changed.
//
// Validators that are not signing are restarted first. So is a chain node that has lost its peer connection to the
// other validators, or would lose it through their restarts. A signing validator is not restarted while another
// validator is unavailable, or if the chain would halt. On a halted chain, only pods that are not ready or have lost
// their peer connection are restarted.
//
// Each restart is recorded in status.roster first, so that any later run can finish it. The step never changes a volume
// or priv_validator_state.json.
package roll

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/roll"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/rotate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
	AtOnce        operation.RestartLimit `split_words:"true" default:"1" desc:"maximum number of validators to restart concurrently, within the quorum rules, or auto for the largest such batches, by failure domain; the first signing validator is always restarted alone"`
	SettleTimeout step.WaitLimit         `split_words:"true" default:"10 blocks, at least 1m" desc:"how long to wait for an unavailable validator before a restart is refused; in an upgrade, how long to wait for a node that is behind"`
}

const summary = "restart validators one after another, and verify that each signs before the next restart"

// requiresLock makes the step run only under the network's lock. The text is what a dry run prints.
var requiresLock = step.RequiresLock("no validator is restarted")

// Step is the roll command.
var Step = step.New("roll", summary, run, requiresLock)

// restarter replaces the pods that a recorded plan lists, by the rules of one operation.
type restarter func(context.Context, *step.Session, Config, *restart.Runner, plan.Plan) (step.Result, error)

// restarters has an entry for each operation that includes this step.
var restarters = map[string]restarter{
	operation.Roll: func(ctx context.Context, s *step.Session, cfg Config, runner *restart.Runner, recorded plan.Plan) (step.Result, error) {
		return roll.Run(ctx, s, runner, *recorded.RollingRestart.WithCurrentOrdinals(s.Layout),
			roll.Limits{AtOnce: cfg.AtOnce, UnavailableWait: cfg.SettleTimeout})
	},
	operation.Upgrade: func(ctx context.Context, s *step.Session, cfg Config, runner *restart.Runner, recorded plan.Plan) (step.Result, error) {
		return upgrade.Run(ctx, s, runner, handover.New(s, runner), recorded.RollingRestart.Upgrade.Upgrade, cfg.SettleTimeout)
	},
	operation.Rotate: func(ctx context.Context, s *step.Session, _ Config, runner *restart.Runner, recorded plan.Plan) (step.Result, error) {
		return rotate.Restart(ctx, s, runner, recorded)
	},
}

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	restartPods, ok := restarters[recorded.Operation]
	if !ok || recorded.RollingRestart == nil {
		return step.Result{Message: "the plan has no validator to restart"}, nil
	}
	return restartPods(ctx, s, cfg, restart.New(s, cfg.Timeouts), recorded)
}
