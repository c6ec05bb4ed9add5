package nodeapi

// SyncModeEntry is the entry of ConfigMap chain-settings that specifies how a node gets the blocks that it lacks.
const SyncModeEntry = "sync-mode"

// The values of SyncModeEntry.
const (
	// SyncByReplay executes every block, unless that is impossible. It is the default.
	SyncByReplay = "replay"
	// SyncFastest restores a state sync snapshot from another node of the same ValidatorNetwork, if that is faster than
	// executing every block.
	SyncFastest = "fastest"
)
