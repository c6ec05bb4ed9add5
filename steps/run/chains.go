package run

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/acquirelock"
	"github.com/rollcall-dev/rollcall/steps/awaitheight"
	"github.com/rollcall-dev/rollcall/steps/handover"
	"github.com/rollcall-dev/rollcall/steps/loadkeys"
	"github.com/rollcall-dev/rollcall/steps/plan"
	"github.com/rollcall-dev/rollcall/steps/releaselock"
	"github.com/rollcall-dev/rollcall/steps/restartchain"
	"github.com/rollcall-dev/rollcall/steps/resync"
	"github.com/rollcall-dev/rollcall/steps/roll"
	"github.com/rollcall-dev/rollcall/steps/rotate"
	"github.com/rollcall-dev/rollcall/steps/savestate"
	"github.com/rollcall-dev/rollcall/steps/scale"
	"github.com/rollcall-dev/rollcall/steps/stake"
	"github.com/rollcall-dev/rollcall/steps/unjail"
	"github.com/rollcall-dev/rollcall/steps/unstake"
	"github.com/rollcall-dev/rollcall/steps/verifyconsensus"
	"github.com/rollcall-dev/rollcall/steps/waitready"
)

// Steps lists every step that can be part of an operation. A step is one command, such as "stake"; an operation, such
// as a scale-up, is a sequence of steps.
var Steps = []step.Step{
	plan.Step, acquirelock.Step, loadkeys.Step, scale.Step, waitready.Step, stake.Step, unstake.Step, verifyconsensus.Step,
	awaitheight.Step, roll.Step, handover.Step, rotate.Step, unjail.Step, resync.Step, restartchain.Step, savestate.Step, releaselock.Step,
}

// Chains maps each operation to its sequence of steps, as defined in internal/operation. "Chain" means a chain of steps
// here, not a blockchain.
var Chains = resolveSteps(operation.All)

// resolveSteps looks up the steps of each operation by name. It panics on an unknown step, so that no binary runs an
// incomplete operation.
func resolveSteps(operations []operation.Operation) map[step.Operation][]step.Step {
	stepsByOperation := map[step.Operation][]step.Step{}
	for _, op := range operations {
		for _, declared := range op.Steps {
			i := slices.IndexFunc(Steps, func(implementation step.Step) bool { return implementation.Name() == declared.Name })
			if i < 0 {
				panic(fmt.Sprintf("step %s of operation %s is missing from run.Steps", declared.Name, op.Name))
			}
			implementation := Steps[i]
			if declared.ActsAs != "" { // the step follows the rules of another operation; for example, a replacement first acts as a scale-up
				implementation = step.WithRulesOf(declared.ActsAs, implementation)
			}
			stepsByOperation[op.Name] = append(stepsByOperation[op.Name], implementation)
		}
	}
	return stepsByOperation
}
