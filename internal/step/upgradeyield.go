package step

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Only one run at a time holds a network's lock. A chain upgrade cannot wait, because the chain halts at its height.
// This file makes a long run stop and release the lock shortly before an upgrade is due.

const (
	// upgradeCheckInterval is how often a run that holds the lock checks for an upgrade.
	upgradeCheckInterval = 5 * time.Second
	// upgradeLeadTime is how long before an upgrade the lock is given up. The run that carries out the upgrade needs
	// this time to take the lock and to pull the image.
	upgradeLeadTime = 2 * time.Minute
)

// yieldToUpgrade returns a context that is canceled when an upgrade in spec.upgrades needs the lock.
//
// Only an operation that stakes or unstakes validators is canceled, because any later run can continue its work. An
// operation that restarts validators must not stop before they sign again. Such an operation checks for an upgrade
// itself, while it verifies their signatures.
func (s *Session) yieldToUpgrade(ctx context.Context) (_ context.Context, stop func()) {
	op, known := operation.Find(s.Common.Operation)
	if !known || op.Restarts {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	store, adapter, clients, done := s.Store, s.Adapter, s.Clients, make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(upgradeCheckInterval):
				// A failed request is no reason to stop the run; the next check repeats it.
				if n, err := store.Get(ctx); err == nil && len(rollout.FutureUpgrades(n)) > 0 {
					if upgrade, due := dueUpgrade(ctx, adapter, n); due && needsLock(ctx, workload.NewAllowingUnreadable(clients, n).List, n, op, upgrade) {
						cancel(fault.New(fault.Refused, "the run stops and releases the lock, because upgrade %q is due at height %d",
							upgrade.Name, upgrade.Height).
							WithAdvice("%s after the upgrade; otherwise %s then",
								remedy.Wait.WithText("reconcile continues the accepted work"), remedy.RunCommandAgain))
					}
				}
			}
		}
	}()
	return ctx, func() {
		cancel(context.Canceled)
		<-done
	}
}

// needsLock reports whether a run must give way to a due upgrade.
func needsLock(
	ctx context.Context, list func(context.Context) (*workload.NodeStates, error), n *v1alpha1.ValidatorNetwork, op operation.Operation, upgrade nearUpgrade,
) bool {
	haltHeight := network.UpgradeEntry(n, upgrade.Name).HaltHeight
	nodeStates, err := list(ctx)
	if err != nil {
		return haltHeight == 0
	}
	return willHalt(nodeStates, haltHeight) && (!upgrade.isReached || !restoresPods(n, nodeStates, op))
}

// willHalt reports whether chain nodes will halt for an upgrade. An upgrade through governance has no halt height, and always halts
// them. Any other upgrade halts them only if some pod has its height configured.
func willHalt(nodeStates *workload.NodeStates, haltHeight int64) bool {
	for _, pod := range nodeStates.Pods() {
		if workload.HaltHeight(workload.NodeContainer(pod)) == haltHeight {
			return true
		}
	}
	return haltHeight == 0
}

// restoresPods reports whether the run has yet to start members that were scaled away. The halted chain may need them for a quorum.
func restoresPods(n *v1alpha1.ValidatorNetwork, nodeStates *workload.NodeStates, op operation.Operation) bool {
	if !op.OnlyStakes() || n.Status.LastOperation == nil {
		return false
	}
	desired, err := roster.LayoutOf(n).ValidatorsForCount(int(n.Status.LastOperation.Validators))
	return err == nil && len(plan.MissingDesiredPods(n, nodeStates, desired)) > 0
}

// nearUpgrade is an upgrade, and whether the chain has halted for it.
type nearUpgrade struct {
	chain.Upgrade
	isReached bool
}

// dueUpgrade returns the upgrade of spec.upgrades that the chain has reached, or will reach within upgradeLeadTime. An
// upgrade is not due if the chain has halted before the upgrade's height. The current run might be fixing that halt,
// and the chain cannot reach the upgrade until the halt is fixed, so the run keeps the lock.
func dueUpgrade(ctx context.Context, chainAdapter chain.Adapter, n *v1alpha1.ValidatorNetwork) (upgrade nearUpgrade, due bool) {
	upgrader, ok := chainAdapter.(chain.UpgradePlanReporter)
	if !ok {
		return upgrade, false
	}
	for _, endpoint := range chainAdapter.Endpoints() {
		node, err := chainAdapter.Node(ctx, endpoint)
		if err != nil || node.CatchingUp {
			continue
		}
		upgrade.Upgrade, _ = upgrader.PlannedUpgradeAt(ctx, endpoint) // ignore an error: a chain without x/upgrade can still have a halt height
		for _, entry := range rollout.FutureUpgrades(n) {
			if entry.HaltHeight >= max(1, node.Height) && (upgrade.Height == 0 || entry.HaltHeight < upgrade.Height) {
				upgrade.Upgrade = chain.Upgrade{Name: entry.Name, Height: entry.HaltHeight}
			}
		}
		if network.UpgradeEntry(n, upgrade.Name) == nil || network.UpgradeRecord(n, upgrade.Name) != nil {
			return upgrade, false
		}
		interval := chain.QueryBlockInterval(ctx, chainAdapter, endpoint, node.Height)
		running := interval > 0 && time.Since(node.BlockTime) < census.CommitWindow*interval
		upgrade.isReached = node.Height >= upgrade.Height
		return upgrade, upgrade.isReached || running && time.Duration(upgrade.Height-node.Height)*interval <= upgradeLeadTime
	}
	return upgrade, false
}
