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

// Phase is a stage of a resync, which replaces the chain data on a node's volume.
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
	// Replaced means that the node keeps the new data. It may still have to catch up.
	Replaced Phase = "Replaced"
	// Refused means that the request has failed and is not tried again.
	Refused Phase = "Refused"
)

// Sync reports the replacement of chain data. It is the field "sync" of a log line.
type Sync struct {
	// ID is the ID of the Resync request. It is empty if the node syncs without a request.
	ID    string `json:"id,omitempty"`
	Phase Phase  `json:"phase"`
	// Detail is one line for users: the progress, or why the request failed and how to fix that.
	Detail string `json:"detail,omitempty"`
	// Bytes is how much of the archive has been read.
	Bytes int64 `json:"bytes,omitempty"`
	// DataLost is true once the request has deleted the previous data before the new data worked.
	DataLost bool `json:"dataLost,omitempty"`
	// Revertible is true while the volume still has the previous data, and the node can roll back to it.
	Revertible bool `json:"revertible,omitempty"`
}

// Work reports the activity of a chain binary that is starting and has no block yet. It is the field "work" of a
// log line.
type Work struct {
	// Phase is one line for users.
	Phase string `json:"phase"`
	// BusySeconds grows while the binary uses the CPU or the disk.
	BusySeconds int64 `json:"busySeconds"`
}

// Prepared is the line that rollcall-node logs right before it starts the chain binary.
type Prepared struct {
	// Resync is the ID of the resync request in the pod's ConfigMap. It is empty if there is no request.
	Resync string `json:"resync"`
	// SnapshotInterval is the number of blocks between the node's state sync snapshots, or 0 if the node takes
	// none. It is nil if rollcall-node is too old to support resync requests.
	SnapshotInterval *int64 `json:"snapshotInterval"`
	// HaltHeight is the value of HaltHeightVariable that is in effect.
	HaltHeight int64 `json:"haltHeight"`
	// Joined is true if the node has joined an existing chain. It then state-syncs from public nodes, and not from
	// the other nodes of its ValidatorNetwork.
	Joined bool `json:"joined"`
	// Reverts is true if rollcall-node keeps the previous data until the new data works. Older versions do not.
	Reverts bool `json:"reverts"`
	// SetAsideHeight is the last block of the data that the node has moved aside, because a state sync is faster
	// than a replay of the missing blocks. Otherwise it is 0.
	SetAsideHeight int64 `json:"setAsideHeight,omitempty"`
	// UnknownSettings are warnings about the user's settings that the binary's default files lack.
	UnknownSettings []string `json:"unknownSettings,omitempty"`
}

// Log holds the latest report of each kind in a container's log. A field is nil if the log has no such report.
type Log struct {
	Prepared *Prepared
	Sync     *Sync
	Work     *Work
}

// ReadLog finds the reports in any part of a container's log.
func ReadLog(text string) (l Log) {
	for line := range strings.Lines(text) {
		mayBeReport := strings.Contains(line, PreparedMessage) ||
			strings.Contains(line, SyncMessage) ||
			strings.Contains(line, WorkMessage)
		if !mayBeReport {
			continue
		}
		var entry struct {
			Prepared
			Message string `json:"msg"`
			Sync    *Sync  `json:"sync"`
			Work    *Work  `json:"work"`
		}
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			continue
		}
		switch {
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
