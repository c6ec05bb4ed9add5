// Package haltheight checks, sets and removes the halt-height setting, at which the nodes stop for an upgrade without a vote.
package haltheight

import (
	"cmp"
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file lets an upgrade treat a halt height in spec.upgrades like an x/upgrade plan. That works
// because a node behaves the same in both cases: it stores the block at the height, and does not execute it. The
// exception is Cosmos SDK 0.50.0 to 0.50.9, which "halts late": it executes that block, and stops at the next block.

// PlanSource returns the source of the network's upgrade plans: the chain, and the halt heights in
// spec.upgrades. ok is false if the adapter reports no plans.
func PlanSource(session *step.Session) (_ chain.UpgradePlanReporter, ok bool) {
	upgrader, ok := session.Adapter.(chain.UpgradePlanReporter)
	var entries []v1alpha1.UpgradeSpec
	startedHeights := map[string]int64{}
	for _, entry := range session.Network.Spec.Upgrades {
		record := network.UpgradeRecord(session.Network, entry.Name)
		if entry.HaltHeight > 0 && (record == nil || !record.Applied) {
			entries = append(entries, entry)
		}
		if record != nil {
			startedHeights[record.Name] = record.Height
		}
	}
	if !ok || len(entries) == 0 {
		return upgrader, ok
	}
	return Source{upgrader, session.Adapter, entries, startedHeights}, true
}

// Source adds halt heights to the plans of a chain.
type Source struct {
	chain.UpgradePlanReporter
	Nodes   chain.Observer
	Entries []v1alpha1.UpgradeSpec
	// startedHeights are the heights of the upgrades that have started, by name.
	startedHeights map[string]int64
}

// PlannedUpgradeAt returns the earliest upgrade whose block a node has not executed.
func (h Source) PlannedUpgradeAt(ctx context.Context, endpoint chain.Endpoint) (chain.Upgrade, error) {
	next, err := h.UpgradePlanReporter.PlannedUpgradeAt(ctx, endpoint)
	if err != nil && !errors.Is(err, chain.ErrNoUpgrades) {
		return next, err
	}
	executed, err := h.LastExecutedBlock(ctx, endpoint)
	for _, entry := range h.Entries {
		// An upgrade that has started keeps its recorded height. Otherwise the height is the halt height, or the next
		// block if the node has already executed the block at the halt height, as a node that halts late does.
		height := cmp.Or(h.startedHeights[entry.Name], min(max(entry.HaltHeight, executed+1), entry.HaltHeight+1))
		if height > executed && (next.Height == 0 || height < next.Height) {
			next = chain.Upgrade{Name: entry.Name, Height: height}
		}
	}
	return next, err
}

// LastExecutedBlock returns the last block that a node's application has executed.
func (h Source) LastExecutedBlock(ctx context.Context, endpoint chain.Endpoint) (height int64, err error) {
	inspector, ok := h.Nodes.(chain.Inspector)
	if !ok {
		return 0, fault.New(fault.Config, "the adapter cannot verify that a node has stopped at its halt height").WithAdvice("%s",
			remedy.RemoveUpgrade.WithText("remove the entry with haltHeight from spec.upgrades"))
	}
	inspection, err := inspector.Inspect(ctx, endpoint)
	return inspection.Height, err
}

// AppliedUpgrade implements chain.UpgradeHistory. Callers ask only about an upgrade that Rollcall has not started, and
// that PlannedUpgradeAt no longer returns. For an upgrade with a halt height, that means that the previous binary has
// passed the height without halting. AppliedUpgrade returns an error for such an upgrade.
func (h Source) AppliedUpgrade(ctx context.Context, endpoint chain.Endpoint, name string) (int64, error) {
	for _, entry := range h.Entries {
		if entry.Name == name {
			return 0, fault.New(fault.Config,
				"the chain has passed height %d without halting, or plans an earlier upgrade; no pod was replaced",
				entry.HaltHeight).
				WithAdvice("%s, and choose another height", remedy.RemoveUpgrade.WithText("remove the entry %s from spec.upgrades", name))
		}
	}
	if history, ok := h.UpgradePlanReporter.(chain.UpgradeHistory); ok {
		return history.AppliedUpgrade(ctx, endpoint, name)
	}
	return 0, nil
}

// OfUpgrade returns the halt height of an entry of spec.upgrades, or 0 for an x/upgrade plan.
func OfUpgrade(session *step.Session, name string) int64 {
	if entry := network.UpgradeEntry(session.Network, name); entry != nil {
		return entry.HaltHeight
	}
	return 0
}
