package step

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

const (
	// upgradeCheckInterval is how often a run that holds the lock checks for an upgrade.
	upgradeCheckInterval = 5 * time.Second
	// upgradeLeadTime leaves the upgrade's run time to take the lock and to pull its image.
	upgradeLeadTime = 2 * time.Minute
)

// yieldToUpgrade returns a context that is canceled when an upgrade in spec.upgrades needs the lock. It applies to the
// operations that move stake, which any later run can continue. An operation that restarts validators must first bring
// them back, so it checks for an upgrade itself while it verifies their signatures.
func (s *Session) yieldToUpgrade(ctx context.Context) (_ context.Context, stop func()) {
	if op, known := operation.Find(s.Common.Operation); !known || op.Restarts {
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
					if u, due := dueUpgrade(ctx, adapter, n); due && willHalt(ctx, clients, n, u) {
						cancel(fault.New(fault.Refused, "the run stops and releases the lock, because upgrade %q is due at height %d", u.Name, u.Height).
							Hint("%s after the upgrade; otherwise %s then",
								remedy.Wait.As("reconcile continues the accepted work"), remedy.CommandAgain))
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

// willHalt reports whether nodes will halt for an upgrade. It is false for a halt height that is not set in any pod.
func willHalt(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork, u chain.Upgrade) bool {
	height := network.UpgradeEntry(n, u.Name).HaltHeight
	if height == 0 {
		return true
	}
	units, err := workload.NewPartial(clients, n).List(ctx)
	if err != nil {
		return false
	}
	for _, pod := range units.Pods() {
		if workload.HaltHeight(workload.NodeContainer(pod)) == height {
			return true
		}
	}
	return false
}

// dueUpgrade returns the upgrade of spec.upgrades that the chain has reached, or will reach within
// upgradeLeadTime. A chain that is halted below the height may need this run to get there.
func dueUpgrade(ctx context.Context, a chain.Adapter, n *v1alpha1.ValidatorNetwork) (u chain.Upgrade, due bool) {
	upgrader, ok := a.(chain.Upgrader)
	if !ok {
		return u, false
	}
	for _, e := range a.Endpoints() {
		node, err := a.Node(ctx, e)
		if err != nil || node.CatchingUp {
			continue
		}
		u, _ = upgrader.PlannedUpgradeAt(ctx, e) // a chain without x/upgrade may still have a halt height
		for _, entry := range rollout.FutureUpgrades(n) {
			if entry.HaltHeight >= max(1, node.Height) && (u.Height == 0 || entry.HaltHeight < u.Height) {
				u = chain.Upgrade{Name: entry.Name, Height: entry.HaltHeight}
			}
		}
		if network.UpgradeEntry(n, u.Name) == nil || network.UpgradeRecord(n, u.Name) != nil {
			return u, false
		}
		interval := chain.Interval(ctx, a, e, node.Height)
		running := interval > 0 && time.Since(node.BlockTime) < census.Window*interval
		return u, node.Height >= u.Height || running && time.Duration(u.Height-node.Height)*interval <= upgradeLeadTime
	}
	return u, false
}
