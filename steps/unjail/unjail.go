// Package unjail is the step that brings a jailed validator back into the consensus set.
//
// The step sends one transaction, and only when the validator's pod is ready, its node is synced,
// the jail period has ended, and the chain keeps its quorum even if the validator does not sign. In
// a full active set it displaces an external validator, but never a validator of this network. On
// success, the validator has signed spec.safety.signedBlocks new blocks in a row. A validator that
// is not jailed gets no transaction, and is verified in the same way.
//
// The step does not fix the cause of the jailing. If the validator has too little voting power for
// the active set, the step unjails it and then fails, because the validator cannot sign.
package unjail

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	unjail.Limits
}

// Step is the unjail command.
var Step = step.New("unjail", "unjail a validator whose node is synced, and verify that it signs again", run, step.RequiresLock("nothing is unjailed"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return unjail.Run(ctx, s, cfg.Limits)
}
