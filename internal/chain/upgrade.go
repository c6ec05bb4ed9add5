package chain

import (
	"context"
	"errors"
)

// Upgrade is a scheduled software upgrade, like an x/upgrade plan. The old binary stops at Height,
// and the new binary refuses to run before that height.
type Upgrade struct {
	Name   string `json:"name,omitempty"` // empty if unknown
	Height int64  `json:"height"`
}

// ErrNoUpgrades means that a chain cannot schedule upgrades.
var ErrNoUpgrades = errors.New("no x/upgrade module")

// UpgradePlanReporter is an Adapter of a chain that schedules upgrades on chain.
type UpgradePlanReporter interface {
	// PlannedUpgrade returns the next upgrade; its Height is 0 if none is scheduled. The plan disappears
	// when the new binary commits the block at Height. A chain without x/upgrade returns ErrNoUpgrades.
	PlannedUpgrade(ctx context.Context) (Upgrade, error)
	// PlannedUpgradeAt returns the plan in one node's last committed state. A node that has halted for an upgrade still
	// returns the plan: it has stored the block at the plan's Height, but has not executed it.
	PlannedUpgradeAt(ctx context.Context, endpoint Endpoint) (Upgrade, error)
}

// UpgradeHistory is an UpgradePlanReporter whose chain records the upgrades that it has applied.
type UpgradeHistory interface {
	// AppliedUpgrade returns the height at which a node applied the named upgrade; 0 if it has not.
	AppliedUpgrade(ctx context.Context, endpoint Endpoint, name string) (height int64, err error)
}

// Proposal is an upgrade that becomes the chain's plan if a vote passes.
type Proposal struct {
	ID uint64
	Upgrade
}

// ProposalReporter is an UpgradePlanReporter whose chain may vote on its upgrades.
type ProposalReporter interface {
	// ProposedUpgradesAt returns the upgrade proposals that are in their voting period, according to one node's last
	// state. A chain without governance has none.
	ProposedUpgradesAt(ctx context.Context, endpoint Endpoint) ([]Proposal, error)
}
