// Package resync is the step that replaces one validator's chain data, by state sync, from a
// snapshot archive or from another validator, and verifies that the validator signs again.
//
// The step keeps priv_validator_state.json, which prevents double signing, and never lowers its height. If the key has
// not voted for 20 blocks, the step raises that height to the chain's height, which protects a validator whose volume
// has lost the file. A validator that signs is stopped only if the chain keeps its quorum without it.
//
// The previous data is kept until the node has executed new blocks. It is restored if the new data fails, or if the
// validator is about to be jailed for downtime. If --delete-first has allowed the step to delete the previous data
// earlier, the step cannot prevent a jailing. A jailed validator is unjailed if spec.safety.unjail allows it.
//
// The resync is recorded in status.roster first, so that any later run can finish it.
package resync

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/resync"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	resync.Source
	readiness.Timeouts
	unjail.Limits
}

// Step is the resync command.
var Step = step.New("resync", "replace a validator's chain data, and verify that it signs again", run, step.RequiresLock("no data is replaced"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return resync.Run(ctx, s, cfg.Source, cfg.Timeouts, cfg.Limits)
}
