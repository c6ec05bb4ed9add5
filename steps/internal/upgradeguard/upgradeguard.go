// Package upgradeguard keeps other operations from starting shortly before an upgrade. Only one run at a time can hold the
// network's lock. If another operation held it at the upgrade's height, the chain would stay halted until that
// operation ends.
package upgradeguard

import (
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// RequireNoImminentUpgrade returns an error if an upgrade that Rollcall must deploy is imminent. It also returns the
// chain's next upgrade.
func RequireNoImminentUpgrade(ctx context.Context, session *step.Session, snapshot *census.Census) (chain.Upgrade, error) {
	planSource, ok := haltheight.PlanSource(session)
	sources := session.DataSources(snapshot)
	if !ok || len(rollout.FutureUpgrades(session.Network)) == 0 || len(sources) == 0 {
		return chain.Upgrade{}, nil
	}
	planned, err := planSource.PlannedUpgradeAt(ctx, sources[0].Endpoint)
	haltHeight := haltheight.OfUpgrade(session, planned.Name)
	switch {
	case errors.Is(err, chain.ErrNoUpgrades):
		return planned, nil
	case err != nil:
		return planned, err
	// The halt height was abandoned, so its upgrade will not take place.
	case haltHeight > 0 && plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators).AbandonedHeight == haltHeight:
		return planned, nil
	case haltHeight > 0 && restartsOnlyToFixHaltHeight(session, snapshot):
		return planned, nil
	// No validator's node is synced, so none can reach the height without a repair.
	case len(roster.WithoutFollowers(snapshot.SyncedNodes())) == 0 && hasBrokenNodeToRepair(session, snapshot):
		return planned, nil
	case network.UpgradeEntry(session.Network, planned.Name) == nil ||
		plan.TimeUntilHeight(planned.Height, snapshot.Height, snapshot.BlockInterval) > plan.ImminentWithin:
		return planned, nil
	}
	if snapshot.IsHalted() && haltHeight > 0 { // a rejected halt height is the more useful error, because its upgrade cannot end the halt
		if _, err := haltheight.Check(ctx, session, snapshot); err != nil {
			return planned, err
		}
	}
	return planned, imminentUpgradeError(ctx, session, snapshot, planned)
}

// restartsOnlyToFixHaltHeight reports whether the run restarts only nodes that ignore their halt height. Such a run is
// allowed shortly before the upgrade, which needs those restarts.
func restartsOnlyToFixHaltHeight(session *step.Session, snapshot *census.Census) bool {
	return !snapshot.IsHalted() && len(session.Common.Names) > 0 && !slices.ContainsFunc(session.Common.Names, func(name string) bool {
		o, _ := session.Layout.Ordinal(name) // Session.SelectValidators has checked the name
		return snapshot.IgnoredHaltHeights[o] == ""
	})
}

// imminentUpgradeError returns the error for an operation that starts shortly before an upgrade. It returns nil if the
// chain has halted below the height, and needs a repair to reach it.
func imminentUpgradeError(ctx context.Context, session *step.Session, snapshot *census.Census, upgrade chain.Upgrade) error {
	refusal := fault.New(fault.Refused, "upgrade %q is due at height %d, and the chain is at height %d", upgrade.Name, upgrade.Height,
		snapshot.Height)
	if !snapshot.IsHalted() || snapshot.Height >= upgrade.Height {
		return refusal.WithAdvice("%s after the upgrade; follow it with: %s", remedy.RunAgain, remedy.Upgrade())
	}
	if !hasBrokenNodeToRepair(session, snapshot) { // a diverged node may look healthy until its app hash is compared
		session.CompareAppHashes(ctx, snapshot)
	}
	if hasBrokenNodeToRepair(session, snapshot) {
		return nil
	}
	return refusal.WithAdvice("the chain has halted before the upgrade; find the cause with: %s", remedy.Doctor())
}

// hasBrokenNodeToRepair reports whether a node is so broken that it cannot reach an upgrade's height without a restart.
// A non-validator node counts only if the user has named it for this run, because the validators may not depend on it.
func hasBrokenNodeToRepair(session *step.Session, snapshot *census.Census) bool {
	isBroken := func(validator census.Validator) bool {
		return snapshot.IsNodeStuck(validator) || validator.Divergence != "" ||
			validator.Pod != nil && workload.StartupProblem(validator.Pod) != ""
	}
	isBrokenAndNamed := func(validator census.Validator) bool {
		return isBroken(validator) && slices.Contains(session.Common.Names, session.Layout.Name(validator.Ordinal))
	}
	return slices.ContainsFunc(snapshot.Validators, isBroken) || slices.ContainsFunc(snapshot.Followers(), isBrokenAndNamed)
}

// CheckKeyRestart checks that a validator's pod can be restarted with the key in its Secret, in time
// for the chain's next upgrade.
func CheckKeyRestart(ctx context.Context, session *step.Session, snapshot *census.Census, ordinal int) error {
	planned, err := RequireNoImminentUpgrade(ctx, session, snapshot)
	if err != nil {
		return err
	}
	// Suppose that another node still has a halt height that must be removed, and that this height is near. That node
	// would stop while this validator is down for its key change. The removal needs a run of its own, which cannot
	// start while this run holds the lock. So refuse the key change until the setting is removed.
	if change := plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators); change.IsRemoval() {
		for _, o := range change.PodsToRestart.Without(roster.Ordinals{ordinal}) {
			height := workload.HaltHeight(workload.NodeContainer(snapshot.NodeStates.ByOrdinal[o].Pod))
			if height > snapshot.Height && plan.TimeUntilHeight(height, snapshot.Height, snapshot.BlockInterval) <= plan.ImminentWithin {
				return fault.New(fault.Refused, "%s would stop at halt height %d, at which no upgrade takes place", snapshot.DisplayName(o), height).
					WithAdvice("%s once reconcile has removed the setting, or remove it now: %s", remedy.RunCommandAgain, remedy.Roll())
			}
		}
	}
	return gate.CheckKeyChangeRestart(ctx, session, snapshot, ordinal, planned)
}
