// Package rotate is the step that changes a validator's consensus key on the chain.
//
// The user first puts the new key into the validator's Secret. The step sends one transaction that registers this key.
// It ends after the last block that the old key must sign, when the pod may switch to the new key. It restarts no pod:
// the roll step does that, and verifies that the new key signs. The rotation is recorded in status.roster before the
// transaction is sent, so that any later run can finish it. With spec.keys.offline, the first run only prepares the
// transaction for the user to sign, and exits with code 8.
//
// With a remote signer, the step prints when the user must swap the signers, and ends when the new key signs. The chain
// ignores votes of the old key from then on. The step does not verify that the old signer is stopped.
package rotate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/rotate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
	RotateTimeout step.WaitLimit `split_words:"true" default:"10 blocks, at least 1m" desc:"timeout for the last block of the old key"`
}

// Step is the rotate command.
var Step = step.New("rotate", "change a validator's consensus key on the chain", run, step.RequiresLock("no key is rotated"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return rotate.Run(ctx, s, cfg.Timeouts, cfg.RotateTimeout)
}
