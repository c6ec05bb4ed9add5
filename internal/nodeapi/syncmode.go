package nodeapi

// SyncModeEntry is the entry of ConfigMap chain-settings that specifies how a node gets the blocks that it lacks.
const SyncModeEntry = "sync-mode"

// The values of SyncModeEntry.
const (
	// SyncByReplay executes every block, unless that is impossible. It is the default.
	SyncByReplay = "replay"
	// SyncFastest restores a sibling's snapshot if that is faster than a replay.
	SyncFastest = "fastest"
)
