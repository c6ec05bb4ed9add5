// Package restartchain is the step that restarts all validators of a halted chain together.
//
// The plan has proven the halt. The step writes the image into the pod templates, replaces every pod
// with the current template, and starts the pods of members that have none. It succeeds when each
// member signs new blocks from its new pod. If the chain resumes by itself first, no pod that may vote is
// deleted. The restarts are recorded in the roster first, so that any later run can finish them.
//
// The step never rolls back: a missing block is no evidence against a pod template. It does not change
// a volume, a block or a signing state.
package restartchain

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
}

// Step is restart-chain.
var Step = step.New("restart-chain", "restart all validators of a halted chain together, and verify new blocks", run, step.UnderLock("no validator is restarted"))

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	return recovery.Run(ctx, s, c.Patience)
}

// Verify returns an error if a chain has resumed without a part of the requested recovery.
func Verify(ctx context.Context, s *step.Session, image string) error {
	return recovery.Verify(ctx, s, image)
}
