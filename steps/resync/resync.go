// Package resync is the step that replaces one validator's chain data, by state sync, from a
// snapshot archive or from another validator, and verifies that the validator signs again.
//
// The signing state stays on the volume and is never lowered. If the key has not voted for 20 blocks,
// the state is raised to the chain's height, which protects a volume that has lost it. A validator
// that signs is stopped only if the chain can spare it. The previous data stays until the node has
// executed new blocks, and comes back if the new data fails or jailing is near. A jailed validator is unjailed if spec.safety.unjail allows it.
//
// The resync is recorded in the roster first, so that any later run can finish it. The step does not
// prevent a jailing after a deletion that --delete-first has allowed.
package resync

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/resync"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config of the step.
type Config struct {
	step.Common
	Source
	readiness.Patience
	unjail.Limits
}

// Step is resync.
var Step = step.New("resync", "replace a validator's chain data, and verify that it signs again", run, step.UnderLock("no data is replaced"))

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	return resync.Run(ctx, s, c.Source, c.Patience, c.Limits)
}

// Source specifies where the new chain data comes from, and what happens to the previous data.
type Source = resync.Source

// Describe names the source of a valid request, without credentials.
func Describe(r v1alpha1.ResyncRequest) string { return resync.Describe(r) }
