// Package restartchain is the step that restarts all validators of a halted chain together.
//
// The plan step, which runs first, has verified that the chain is halted. This step writes the image into the pod
// templates, recreates every pod from its current template, and starts the pods of validators that have none. It
// succeeds when each validator of the network signs new blocks from its new pod. If the chain resumes by itself first,
// no pod that may be voting is deleted. The restarts are recorded in status.roster first, so that any later run can
// finish them.
//
// The step never rolls back: on a halted chain, the absence of new blocks does not show that the new pod template is
// faulty. The step does not change volumes, blocks or priv_validator_state.json.
package restartchain

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
}

// Step is the restart-chain command.
var Step = step.New("restart-chain", "restart all validators of a halted chain together, and verify new blocks", run,
	step.RequiresLock("no validator is restarted"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return recovery.Run(ctx, s, cfg.Timeouts)
}
