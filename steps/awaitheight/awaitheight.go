// Package awaitheight is the step that adds an upgrade to spec.upgrades and waits for its height.
// It waits without the lock, because the height may be days away.
//
// It checks the plan, the permissions and the Secrets before it adds the entry. From then on the
// watcher and the reconcile CronJob carry out the upgrade if this run is lost. When the step
// succeeds, the upgrade is near or has started. It follows a plan whose height changes, and fails
// when the chain cancels or renames the plan.
//
// With a name to propose, the step first submits the proposal and its deposit, and votes yes with
// the validators' operator keys. It holds the lock only for those transactions. It refuses unless
// these validators can pass the vote alone, and continues a proposal that an earlier run has left.
//
// For an upgrade at a halt height, the run first restarts the validators with that setting, as a
// roll does. The step does not check that external validators halt there too.
package awaitheight

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// Config of the step.
type Config struct {
	step.Common
	Target
	LockWait time.Duration `split_words:"true" default:"0s" desc:"for a proposal: how long to wait if another run holds the lock; 0s tries once"`
}

// Step is await-height.
var Step = step.New("await-height", "add the upgrade to spec.upgrades, and wait until its height is near", run, step.Looking, step.IdleInDryRun("not waiting for the upgrade height"))

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	if err := upgrade.Propose(ctx, s, c.Target, c.LockWait); err != nil {
		return step.Result{}, err
	}
	return upgrade.AwaitHeight(ctx, s, c.Target)
}

// Target is the image of an upgrade, and its expected height.
type Target = upgrade.Target

// Next identifies the upgrade that a run carries out.
type Next = upgrade.Next

// ErrHaltHeightUnset reports that the nodes do not have the upgrade's halt height yet. A rolling restart sets it.
var ErrHaltHeightUnset = upgrade.ErrHaltHeightUnset

// Find returns the upgrade that a run carries out. If height is not 0, it must be that upgrade's height.
func Find(ctx context.Context, s *step.Session, height int64) (Next, error) {
	return upgrade.Find(ctx, s, height)
}

// Plan plans the upgrade from the current state of the chain and the cluster.
func Plan(ctx context.Context, s *step.Session, t Target) (*plan.Plan, error) {
	return upgrade.Draft(ctx, s, t)
}

// Planned plans the upgrade as soon as a node responds, and checks what could fail at its height.
func Planned(ctx context.Context, s *step.Session, t Target) (p *plan.Plan, err error) {
	return upgrade.AdmittedDraft(ctx, s, t)
}
