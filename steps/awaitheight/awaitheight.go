// Package awaitheight is the step that adds an upgrade to spec.upgrades and waits for its height.
// It waits without the lock, because the height may be days away.
//
// The step checks the chain's upgrade plan (x/upgrade), the permissions and the Secrets before it adds the upgrade to
// spec.upgrades. From then on, the watcher Deployment and the reconcile CronJob carry out the upgrade even if this run
// is lost. When the step succeeds, the chain is close to the upgrade height, or the upgrade has started. If the height
// of the chain's upgrade plan changes, the step waits for the new height. It fails if the chain cancels or renames the
// plan.
//
// If the user specifies the name of an upgrade to propose, the step first submits the governance proposal and its
// deposit, and votes yes with the validators' operator keys. It holds the lock only for those transactions. It refuses
// to propose unless these validators can pass the vote alone. If an earlier run has already submitted the proposal, the
// step continues with that proposal.
//
// For an upgrade at a halt height, the run first gives the validators the halt-height setting with a rolling restart.
// The step does not check that external validators halt at that height too.
package awaitheight

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	upgrade.Target
	LockWait time.Duration `split_words:"true" default:"0s" desc:"for a proposal: how long to wait if another run holds the lock; 0s tries once"`
}

// Step is the await-height command.
var Step = step.New("await-height", "add the upgrade to spec.upgrades, and wait until its height is near", run,
	step.ReadsNetworkWithoutLock, step.SkipInDryRun("not waiting for the upgrade height"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if err := upgrade.Propose(ctx, s, cfg.Target, cfg.LockWait); err != nil {
		return step.Result{}, err
	}
	return upgrade.AwaitHeight(ctx, s, cfg.Target)
}
