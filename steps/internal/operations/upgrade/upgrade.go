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
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// DefaultMigrationTimeout is the default of an upgrade's readyTimeout. It is generous, because store migrations can be
// slow.
const DefaultMigrationTimeout = time.Hour

// Run deploys an upgrade. lateNodesLimit is how long to wait for nodes that are behind, once the other validators sign.
func Run(
	ctx context.Context, session *step.Session, runner *restart.Runner, handovers Handovers, upgrade chain.Upgrade, lateNodesLimit step.WaitLimit,
) (step.Result, error) {
	states, err := runner.PauseRollouts(ctx)
	if err == nil && IsIncomplete(session.Network, states) {
		err = finishPreviousUpgrade(ctx, session, runner, handovers, upgrade)
	}
	if err != nil {
		return step.Result{}, err
	}
	result, err := deploy(ctx, session, runner, handovers, upgrade, lateNodesLimit, !session.Common.Resume)
	if err == nil {
		err = haltrestart.AddSecondPeerPath(ctx, session, runner)
	}
	if err != nil {
		return step.Result{}, err
	}
	message := fmt.Sprintf("%s; longest gap between blocks %s", describeSigning(result.SigningValidators), runner.LongestBlockGap.Round(100*time.Millisecond))
	if result.Skipped {
		message = "the chain has skipped the upgrade; " + message
	}
	for _, ordinal := range result.NodesNotUpgraded {
		message += "; not upgraded yet: " + session.Layout.Name(ordinal)
	}
	session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventUpgraded, fmt.Sprintf("upgrade %q at height %d: %s", result.Upgrade.Name, result.Upgrade.Height, message))
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(result.ReplacedPods)}}, nil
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

// Handlers returns the action with which another operation proves the nodes that an interrupted upgrade has given the new binary.
func Handlers(session *step.Session, runner *restart.Runner) restart.Handlers {
	return restart.Handlers{transition.Prove: func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
		runner.BeforeComplete = func(ctx context.Context, verified roster.Ordinals) error {
			return markApplied(ctx, session, runner, verified)
		}
		defer func() { runner.BeforeComplete = nil }()
		return nil, runner.VerifyOrRollBack(ctx, nodes, nil)
	}}
}

// markApplied marks the newest upgrade as applied. It does so only when the last validators are verified.
//
// It must run before their transitions (the status records of unverified nodes) are removed. Suppose that a run removed
// the transitions first, and was killed before it set the mark. If the chain then halted, no command could repair it.
// The recover command refuses to run while an upgrade is not marked as applied, and the upgrade command does not
// replace an upgraded pod that has no transition.
func markApplied(ctx context.Context, session *step.Session, runner *restart.Runner, verified roster.Ordinals) error {
	started := session.Network.Status.Upgrades
	if len(started) == 0 || len(roster.WithoutFollowers(nodesBeingUpgraded(session.Network)).Without(verified)) > 0 ||
		runner.LastCensus.Height <= started[0].Height+1 {
		return nil
	}
	record := started[0].DeepCopy()
	if err := confirmApplied(ctx, session, runner.LastCensus, record); err != nil {
		return err
	}
	record.Applied = true
	return runner.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.SetUpgradeRecord(vnet, *record) })
}
