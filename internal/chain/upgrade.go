package chain

import (
	"context"
	"errors"
)

// Upgrade is a change of the chain's program that is planned: nodes with the old one stop at
// Height, and those with the new one don't run before.
type Upgrade struct {
	Name   string `json:"name,omitempty"` // not known when nobody tells
	Height int64  `json:"height"`
}

// ErrNoUpgrades is why a chain never plans an upgrade.
var ErrNoUpgrades = errors.New("no x/upgrade module")

// Upgrader is an Adapter of a chain that plans its upgrades itself.
type Upgrader interface {
	// PlannedUpgrade returns the next upgrade; its Height is 0 when none is planned. From
	// the block at Height on, which the new program makes, it is planned no more. A chain
	// that can't plan any returns ErrNoUpgrades.
	PlannedUpgrade(ctx context.Context) (Upgrade, error)
	// PlannedUpgradeAt returns the plan in one node's last committed state. A node that has
	// halted for an upgrade has the block at its Height, and still returns the plan.
	PlannedUpgradeAt(ctx context.Context, e Endpoint) (Upgrade, error)
}

// UpgradeHistory is an Upgrader whose chain remembers the upgrades that it has applied.
type UpgradeHistory interface {
	// AppliedUpgrade returns the height at which a node applied the named upgrade; 0 if it has not.
	AppliedUpgrade(ctx context.Context, e Endpoint, name string) (height int64, err error)
}

// Proposal is an upgrade that becomes the chain's plan if a vote passes.
type Proposal struct {
	ID uint64
	Upgrade
}

// Governed is an Upgrader whose chain may vote on its upgrades.
type Governed interface {
	// ProposedUpgradesAt returns the upgrades in their voting period, by one node's last state. A
	// chain without governance has none.
	ProposedUpgradesAt(ctx context.Context, e Endpoint) ([]Proposal, error)
}
