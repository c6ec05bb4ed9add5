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

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	Target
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

// Target describes the upgrade that a user requests, such as its image and its expected height.
type Target = upgrade.Target

// Next identifies the chain's next upgrade, which is the upgrade that a run carries out.
type Next = upgrade.Upcoming

// ErrHaltHeightUnset reports that the chain nodes are not yet configured with the upgrade's halt height. A rolling
// restart configures them.
var ErrHaltHeightUnset = upgrade.ErrHaltHeightUnset

// Find returns the upgrade that a run carries out. If height is not 0, it must be that upgrade's height.
func Find(ctx context.Context, s *step.Session, height int64) (Next, error) {
	return upgrade.Find(ctx, s, height)
}

// Plan returns Rollcall's plan of changes for the upgrade, computed once from the current state of the chain and the
// cluster. It does not wait for a chain node. To also check that the plan can be carried out, use Planned.
func Plan(ctx context.Context, s *step.Session, target Target) (*plan.Plan, error) {
	return upgrade.Draft(ctx, s, target)
}

// Planned returns the same plan as Plan, but only after checking it. Despite its name, it does not read a stored plan.
// It differs from Plan in two ways:
//   - If no chain node responds, it retries for a limited time.
//   - It returns an error if it finds a problem that would make the upgrade fail at its height.
func Planned(ctx context.Context, s *step.Session, target Target) (*plan.Plan, error) {
	return upgrade.DraftAndCheck(ctx, s, target)
}
