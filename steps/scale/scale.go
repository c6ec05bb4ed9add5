// Package scale sets the number of validator pods.
//
// The step never stops a pod whose validator is still staked, and waits until a block was committed without an unstaked
// validator. To prevent double signing, it does not start a pod whose key has signed any of the last 20 commits, unless a
// scale-down has removed that validator since. It waits until the key has not signed for that many blocks.
// It fails if the key keeps signing although its pod is gone. On a halted chain it starts the validators'
// pods immediately. The change carries the run's fencing token, a number that rises with each acquisition of the lock,
// so it is rejected once a newer run has made a change.
//
// The step does not wait for the pods to become ready; the wait-ready step does.
package scale

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
	SilenceTimeout step.WaitLimit `split_words:"true" default:"30 blocks, at least 2m" desc:"how long to wait, before restarting a recently removed validator, for its old pod to terminate and its key to stop signing"`
}

// Step is the scale command.
var Step = step.New("scale", "set the number of validator pods, if that is safe", run, step.RequiresLock("nothing is scaled"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return membership.Scale(ctx, s, operations.Finishers, cfg.Timeouts, cfg.SilenceTimeout)
}
