package upgrade

import (
	"cmp"
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A node with a halt height stores that block and does not execute it, exactly as for a plan of
// x/upgrade. So an entry of spec.upgrades with a halt height is deployed as if the chain had planned it.
// Cosmos SDK 0.50.0 to 0.50.9 halt late: they execute that block, and stop at the next one.

// Upgrader returns the source of the network's upgrade plans: the chain, and the halt heights in
// spec.upgrades. ok is false if the adapter reports no plans.
func Upgrader(s *step.Session) (_ chain.Upgrader, ok bool) {
	upgrader, ok := s.Adapter.(chain.Upgrader)
	var halts []v1alpha1.UpgradeSpec
	started := map[string]int64{}
	for _, entry := range s.Network.Spec.Upgrades {
		r := network.UpgradeRecord(s.Network, entry.Name)
		if entry.HaltHeight > 0 && (r == nil || !r.Applied) {
			halts = append(halts, entry)
		}
		if r != nil {
			started[r.Name] = r.Height
		}
	}
	if !ok || len(halts) == 0 {
		return upgrader, ok
	}
	return haltPlanner{upgrader, s.Adapter, halts, started}, true
}

// haltPlanner adds halt heights to the plans of a chain.
type haltPlanner struct {
	chain.Upgrader
	nodes chain.Observer
	halts []v1alpha1.UpgradeSpec
	// started are the heights of the upgrades that have started, by name.
	started map[string]int64
}

// PlannedUpgradeAt returns the earliest upgrade whose block a node has not executed.
func (h haltPlanner) PlannedUpgradeAt(ctx context.Context, e chain.Endpoint) (chain.Upgrade, error) {
	next, err := h.Upgrader.PlannedUpgradeAt(ctx, e)
	if err != nil && !errors.Is(err, chain.ErrNoUpgrades) {
		return next, err
	}
	executed, err := h.executed(ctx, e)
	for _, entry := range h.halts {
		// A node that has just executed the halt height may be one that halts late.
		height := cmp.Or(h.started[entry.Name], min(max(entry.HaltHeight, executed+1), entry.HaltHeight+1))
		if height > executed && (next.Height == 0 || height < next.Height) {
			next = chain.Upgrade{Name: entry.Name, Height: height}
		}
	}
	return next, err
}

// executed returns the last block that a node's application has executed.
func (h haltPlanner) executed(ctx context.Context, e chain.Endpoint) (height int64, err error) {
	inspector, ok := h.nodes.(chain.Inspector)
	if !ok {
		return 0, fault.New(fault.Config, "the adapter cannot verify that a node has stopped at its halt height").Hint("%s",
			remedy.RemoveUpgrade.As("remove the entry with haltHeight from spec.upgrades"))
	}
	in, err := inspector.Inspect(ctx, e)
	return in.Height, err
}

// AppliedUpgrade implements chain.UpgradeHistory. Callers use it only for an upgrade that has not started and is no
// longer planned. For a halt height, that means that the previous binary has passed the height, which is an error.
func (h haltPlanner) AppliedUpgrade(ctx context.Context, e chain.Endpoint, name string) (int64, error) {
	for _, entry := range h.halts {
		if entry.Name == name {
			return 0, fault.New(fault.Config, "the chain has passed height %d without halting, or plans an earlier upgrade; no pod was replaced",
				entry.HaltHeight).
				Hint("%s, and choose another height", remedy.RemoveUpgrade.As("remove the entry %s from spec.upgrades", name))
		}
	}
	if history, ok := h.Upgrader.(chain.UpgradeHistory); ok {
		return history.AppliedUpgrade(ctx, e, name)
	}
	return 0, nil
}

// explain searches a node's log for the reason why it has stopped: an x/upgrade plan, or a halt height of
// spec.upgrades.
func (f *Facts) explain(log string) stop {
	if height := nodelog.Last(log, nodelog.HaltReached).Height; height > 0 { // 0 for a halt time
		for _, entry := range f.s.Network.Spec.Upgrades {
			if entry.HaltHeight == height {
				return stop{haltedFor, chain.Upgrade{Name: entry.Name, Height: height}}
			}
		}
	}
	return parseStop(log)
}

// haltedLate reports whether a validator's node has stopped one block above the halt height of an
// upgrade. Only its log shows that: a node without the setting passes through the same state.
func (f *Facts) haltedLate(ctx context.Context, ordinal int, u chain.Upgrade) bool {
	st := f.stop(ctx, ordinal)
	if n, responds := f.Nodes[ordinal]; responds && n.Height != u.Height {
		return false
	} else if responds && st.kind == unexplained {
		log, _ := workload.LogTail(ctx, f.s.Clients, f.Units.Each[ordinal].Pod) // without the log there is no evidence
		st = f.explain(log)
	}
	return st.kind == haltedFor && st.Name == u.Name
}
