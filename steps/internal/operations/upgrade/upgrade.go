// Package upgrade checks, plans, executes and finishes the chain upgrades in spec.upgrades.
//
// A pod is replaced only on evidence that its own node has halted for the upgrade: the node has
// the block at the height and its state still holds the plan, or its log shows the halt. The image
// enters the pod templates at that moment. An upgrade succeeds only on signatures above the
// height. Nothing is rolled back, because the previous binary cannot run above the height.
package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// MigrationLimit is the default of an upgrade's readyTimeout: a migration may take long.
const MigrationLimit = time.Hour

// Run deploys an upgrade. stragglers is how long to wait for nodes that are behind, once the others sign.
func Run(
	ctx context.Context, s *step.Session, g *restart.Runner, handovers Handovers, u chain.Upgrade, stragglers step.Limit,
) (step.Result, error) {
	units, err := g.Pause(ctx)
	if err == nil && Incomplete(s.Network, units) {
		err = finishPrevious(ctx, s, g, handovers, u)
	}
	if err != nil {
		return step.Result{}, err
	}
	out, err := deploy(ctx, s, g, handovers, u, stragglers, !s.Common.Resume)
	if err == nil {
		err = BypassHub(ctx, s, g)
	}
	if err != nil {
		return step.Result{}, err
	}
	msg := fmt.Sprintf("%s; longest gap between blocks %s", describeSigning(out.Signing), g.Gap.Round(100*time.Millisecond))
	if out.Skipped {
		msg = "the chain has skipped the upgrade; " + msg
	}
	for _, o := range out.Behind {
		msg += "; not upgraded yet: " + s.Order.Name(o)
	}
	s.Event(ctx, network.Normal, "Upgraded", fmt.Sprintf("upgrade %q at height %d: %s", out.Upgrade.Name, out.Upgrade.Height, msg))
	return step.Result{Message: msg, Outputs: map[string]string{"restarted": strconv.Itoa(out.Replaced)}}, nil
}

func describeSigning(validators int) string {
	switch validators {
	case 0:
		return "no member of the consensus set was restarted"
	case 1:
		return "1 validator signs with the new binary"
	}
	return fmt.Sprintf("%d validators sign with the new binary", validators)
}

// Finish waits for the nodes to which an earlier run has given the new binary to sign. Only an upgrade run replaces
// the other pods, so their transitions (the status records of their unfinished upgrade) stay pending.
func Finish(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	replaced := slices.DeleteFunc(slices.Clone(batch), func(o int) bool {
		return rollout.PodPredates(s.Network, u.Each[o]) != nil || gate.Untouched(u.Each[o], g.Pending(o))
	})
	if len(replaced) == 0 {
		return nil
	}
	g.Proven = func(ctx context.Context, proven roster.Ordinals) error { return markApplied(ctx, s, g, proven) }
	defer func() { g.Proven = nil }()
	return g.Conclude(ctx, replaced, nil)
}

// markApplied marks the newest upgrade as applied before its last transitions are removed. In the other order, a
// killed run would leave a dead end: the operation recover refuses an upgrade that is not applied, and the operation
// upgrade replaces no pod without a transition.
func markApplied(ctx context.Context, s *step.Session, g *restart.Runner, proven roster.Ordinals) error {
	started := s.Network.Status.Upgrades
	if len(started) == 0 || len(roster.WithoutFollowers(transitions(s.Network)).Without(proven)) > 0 || g.Last.Height <= started[0].Height+1 {
		return nil
	}
	record := started[0].DeepCopy()
	if err := confirmApplied(ctx, s, g.Last, record); err != nil {
		return err
	}
	record.Applied = true
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.SetUpgradeRecord(n, *record) })
}
