package history

// Upgrades without a vote. N is the number of blocks until the halt height. The rollcall-node
// of a Setup without Resyncs is too old to set a halt height.
const (
	UpgradeAtHeight   Kind = "upgrade FORK --halt-height, in N blocks"
	DeclareHaltHeight Kind = "add FORK to spec.upgrades with a haltHeight in N blocks"
	StageHaltHeight   Kind = "add FORK to spec.upgrades with a haltHeight in N blocks, and to the template"
	WithdrawUpgrades  Kind = "remove the pending entries of spec.upgrades"
)

// A second upgrade. These kinds vote only once the chain has passed the first.
const (
	UpgradeAgain        Kind = "vote for upgrade v3; upgrade IMAGE"
	DeclareUpgradeAgain Kind = "vote for upgrade v3; add it to spec.upgrades"
)

// UpgradeProposed leaves the proposal and the votes to the command. Only scenarios and single faults use it.
const UpgradeProposed Kind = "upgrade IMAGE --propose v2"

// IsUpgrade reports whether the kind runs the command "upgrade".
func (k Kind) IsUpgrade() bool {
	return k == Upgrade || k == UpgradeAgain || k == UpgradeAtHeight || k == UpgradeProposed
}
