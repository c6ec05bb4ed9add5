package nodeapi

import (
	"encoding/json"
	"strings"
)

// Messages of the JSON log lines that ReadLog reads.
const (
	PreparedMessage = "node prepared"
	SyncMessage     = "chain data"
	WorkMessage     = "node is starting"
)

// Phase is how far the replacement of a volume's chain data has come.
type Phase string

// The phases. Replaced and Refused are final.
const (
	// WaitingForSnapshot means that no peer offers a usable state sync snapshot yet.
	WaitingForSnapshot Phase = "WaitingForSnapshot"
	// Downloading means that an archive is being extracted.
	Downloading Phase = "Downloading"
	// StateSyncing means that the node restores a peer's snapshot.
	StateSyncing Phase = "StateSyncing"
	// Verifying means that the new data is in place, and has not been proven to work yet.
	Verifying Phase = "Verifying"
	// Replaced means that the node stays with the new data. It may still have to catch up.
	Replaced Phase = "Replaced"
	// Refused means that the request has failed and is not tried again.
	Refused Phase = "Refused"
)

// Sync reports the replacement of chain data. It is the field "sync" of a log line.
type Sync struct {
	// ID is the request's; empty when the node syncs by itself.
	ID    string `json:"id,omitempty"`
	Phase Phase  `json:"phase"`
	// Detail is one line for users: the progress, or the cause of a refusal with its remedy.
	Detail string `json:"detail,omitempty"`
	// Bytes of the archive that have been read.
	Bytes int64 `json:"bytes,omitempty"`
	// DataLost is true once the request has deleted the previous data before the new data worked.
	DataLost bool `json:"dataLost,omitempty"`
	// Revertible is true while the previous data is set aside, and the node can return to it.
	Revertible bool `json:"revertible,omitempty"`
}

// Work reports a chain binary that has no block yet. It is the field "work" of a log line.
type Work struct {
	// Phase is one line for users.
	Phase string `json:"phase"`
	// BusySeconds grows while the binary uses the CPU or the disk.
	BusySeconds int64 `json:"busySeconds"`
}

// Prepared is the line that rollcall-node logs right before it starts the chain binary.
type Prepared struct {
	// Resync is the ID of the request in the pod's ConfigMap; empty if it has none.
	Resync string `json:"resync"`
	// SnapshotInterval is the number of blocks between the state sync snapshots that the node
	// offers; 0 if it offers none, and nil from a rollcall-node that predates requests.
	SnapshotInterval *int64 `json:"snapshotInterval"`
	// HaltHeight is the value of HaltHeightVariable that is in effect.
	HaltHeight int64 `json:"haltHeight"`
	// Joined is true when the node state-syncs from public nodes instead of its siblings.
	Joined bool `json:"joined"`
	// Reverts is false from a rollcall-node that deletes the previous data before the new data works.
	Reverts bool `json:"reverts"`
	// SetAsideHeight is the last block of the volume's data, if the node has chosen a state sync over a replay.
	SetAsideHeight int64 `json:"setAsideHeight,omitempty"`
	// UnknownSettings are warnings about the user's settings that the binary's default files lack.
	UnknownSettings []string `json:"unknownSettings,omitempty"`
}

// Log is the latest of each kind of report in a log; nil for a kind that it lacks.
type Log struct {
	Prepared *Prepared
	Sync     *Sync
	Work     *Work
}

// ReadLog finds the reports in any part of a container's log.
func ReadLog(text string) (l Log) {
	for line := range strings.Lines(text) {
		if !strings.Contains(line, PreparedMessage) && !strings.Contains(line, SyncMessage) && !strings.Contains(line, WorkMessage) {
			continue
		}
		var entry struct {
			Prepared
			Message string `json:"msg"`
			Sync    *Sync  `json:"sync"`
			Work    *Work  `json:"work"`
		}
		switch {
		case json.Unmarshal([]byte(line), &entry) != nil:
		case entry.Message == PreparedMessage:
			l.Prepared = &entry.Prepared
		case entry.Message == SyncMessage && entry.Sync != nil:
			l.Sync = entry.Sync
		case entry.Message == WorkMessage:
			l.Work = entry.Work
		}
	}
	return l
}
