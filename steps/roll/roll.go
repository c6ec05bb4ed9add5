// Package roll is the step that restarts validators one after another, and gives them the current
// pod template. It also replaces the pods for an upgrade and for a key rotation.
//
// The next validator is restarted only when the previous validator signs again. The evidence is
// blocks above the height at which the new pod became ready, read from another validator's node.
// Validators that do not sign are restarted first. A signing validator is not restarted while
// another validator is unavailable, or if the chain would halt. A validator that does not sign
// with a new template is rolled back, and the other validators are not changed. A node that would
// lose its connection to the other validators is restarted first, and so is a node that has lost
// it. On a halted chain, only pods that are not ready or have lost that connection are restarted.
//
// Each restart is recorded in the roster first, so that any later run can finish it. The step
// never changes a volume or a signing state.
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

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	AtOnce        operation.AtOnce `split_words:"true" default:"1" desc:"maximum number of validators to restart concurrently, within the quorum rules, or auto for the largest such batches, by failure domain; the first signing validator is always restarted alone"`
	SettleTimeout step.Limit       `split_words:"true" default:"10 blocks, at least 1m" desc:"how long to wait for an unavailable validator before a restart is refused; in an upgrade, how long to wait for a node that is behind"`
}

const summary = "restart validators one after another, and verify that each signs before the next restart"

var underLock = step.UnderLock("no validator is restarted")

// Step is roll.
var Step = step.New("roll", summary, run, underLock)

// restarter replaces the pods of a plan.
type restarter func(context.Context, *step.Session, Config, *restart.Runner, plan.Plan) (step.Result, error)

// restarters has an entry for each operation that includes this step.
var restarters = map[string]restarter{
	operation.Roll: func(ctx context.Context, s *step.Session, c Config, g *restart.Runner, p plan.Plan) (step.Result, error) {
		return roll.Run(ctx, s, g, *p.Rolling.In(s.Order), roll.Limits{AtOnce: c.AtOnce, Settle: c.SettleTimeout})
	},
	operation.Upgrade: func(ctx context.Context, s *step.Session, c Config, g *restart.Runner, p plan.Plan) (step.Result, error) {
		return upgrade.Run(ctx, s, g, handover.New(s, g), p.Rolling.Upgrade.Upgrade, c.SettleTimeout)
	},
	operation.Rotate: func(ctx context.Context, s *step.Session, _ Config, g *restart.Runner, p plan.Plan) (step.Result, error) {
		return rotate.Restart(ctx, s, g, p)
	},
}

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	carryOut, ok := restarters[p.Operation]
	if !ok || p.Rolling == nil {
		return step.Result{Message: "the plan has no validator to restart"}, nil
	}
	return carryOut(ctx, s, c, restart.New(s, c.Patience), p)
}
