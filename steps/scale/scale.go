// Package scale sets the number of validator pods.
//
// The step never stops a pod whose validator is still staked or in the consensus set. To prevent
// double signing, it never starts a pod whose key signed any of the last 20 commits, and waits
// until that many blocks have passed. It refuses a key that keeps signing although its pod is
// gone. On a halted chain it starts the validators' pods immediately. The change carries the
// run's fencing token, and is refused after a change by a newer run.
//
// It does not wait for the pods to become ready; wait-ready does.
package scale

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	SilenceTimeout step.Limit `split_words:"true" default:"30 blocks, at least 2m" desc:"how long to wait, before restarting a recently removed validator, for its old pod to terminate and its key to stop signing"`
}

// Step is scale.
var Step = step.New("scale", "set the number of validator pods, if that is safe", run, step.UnderLock("nothing is scaled"))

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	return membership.Scale(ctx, s, operations.Finishers, c.Patience, c.SilenceTimeout)
}

// Start starts the missing pods of the desired validators by the same rules, and stops no pod.
func Start(ctx context.Context, s *step.Session, limit step.Limit) error {
	return membership.StartPods(ctx, s, limit)
}
