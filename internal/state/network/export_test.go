package network

// WithUpgrades makes the store read objects through upgrades of a later version.
func (s *Store) WithUpgrades(u ...SchemaUpgrade) { s.schemaUpgrades = u }

// What a run does when its plan is accepted, and a look without one, on an object alone.
var (
	Accept  = applyMembership
	SettleN = syncDesiredCount
)

// AdoptMembers is for tests.
var AdoptMembers = inferMembers
