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

// Steps are the steps that operations consist of.
var Steps = []step.Step{
	plan.Step, acquirelock.Step, loadkeys.Step, scale.Step, waitready.Step, stake.Step, unstake.Step, verifyconsensus.Step,
	awaitheight.Step, roll.Step, handover.Step, rotate.Step, unjail.Step, resync.Step, restartchain.Step, savestate.Step, releaselock.Step,
}

// Chains maps each operation to its sequence of steps, as defined in internal/operation. The name does not refer to
// a blockchain.
var Chains = resolve(operation.All)

// resolve looks up the steps of each operation. It panics on an unknown step, so that no binary runs an incomplete
// operation.
func resolve(operations []operation.Operation) map[step.Operation][]step.Step {
	chains := map[step.Operation][]step.Step{}
	for _, o := range operations {
		for _, declared := range o.Steps {
			i := slices.IndexFunc(Steps, func(s step.Step) bool { return s.Name() == declared.Name })
			if i < 0 {
				panic(fmt.Sprintf("step %s of operation %s is missing from run.Steps", declared.Name, o.Name))
			}
			s := Steps[i]
			if declared.As != "" {
				s = step.As(declared.As, s)
			}
			chains[o.Name] = append(chains[o.Name], s)
		}
	}
	return chains
}
