package nodeapi

import (
	"encoding/json"
	"strings"
)

// rollcall-node is the wrapper that runs the chain binary in a pod. It reports its state to Rollcall as JSON lines in
// the container's log. This file defines those lines, and parses them.

// Messages of the JSON log lines that ParseReports reads.
const (
	PreparedMessage        = "node prepared"
	ResyncStatusMessage    = "chain data"
	StartupActivityMessage = "node is starting"
)

// ResyncPhase is a stage of a resync, which replaces the chain data on a node's volume.
type ResyncPhase string

// The phases. Replaced and ResyncFailed are final.
const (
	// WaitingForSnapshot means that no peer offers a usable state sync snapshot yet.
	WaitingForSnapshot ResyncPhase = "WaitingForSnapshot"
	// Downloading means that an archive is being extracted.
	Downloading ResyncPhase = "Downloading"
	// StateSyncing means that the node restores a peer's snapshot.
	StateSyncing ResyncPhase = "StateSyncing"
	// Verifying means that the new data is in place, and has not been proven to work yet.
	Verifying ResyncPhase = "Verifying"
	// Replaced means that the node keeps the new data. It may still have to catch up.
	Replaced ResyncPhase = "Replaced"
	// ResyncFailed means that the request has failed and is not tried again.
	ResyncFailed ResyncPhase = "Refused"
)

// ResyncStatus reports the progress or the result of a resync. It is the field "sync" of a log line.
type ResyncStatus struct {
	// ID is the ID of the ResyncRequest. It is empty if the node syncs without a request.
	ID    string      `json:"id,omitempty"`
	Phase ResyncPhase `json:"phase"`
	// Detail is one line for users: the progress, or why the request failed and how to fix that.
	Detail string `json:"detail,omitempty"`
	// DownloadedBytes is how much of the archive has been read.
	DownloadedBytes int64 `json:"bytes,omitempty"`
	// DataLost is true once the request has deleted the previous data before the new data worked.
	DataLost bool `json:"dataLost,omitempty"`
	// CanRollBack is true while the volume still has the previous data, and the node can roll back to it.
	CanRollBack bool `json:"revertible,omitempty"`
}

// StartupActivity reports the activity of a chain binary that is starting and has no block yet. It is the field "work" of a
// log line.
type StartupActivity struct {
	// Phase describes to users what the binary is doing, such as "loading the chain data".
	Phase string `json:"phase"`
	// BusySeconds grows while the binary uses the CPU or the disk.
	BusySeconds int64 `json:"busySeconds"`
}

// Prepared is the report that rollcall-node logs once it has prepared the node, right before it starts the chain
// binary.
type Prepared struct {
	// ResyncID is the ID of the ResyncRequest that rollcall-node has found in the pod's ConfigMap. It is empty if there
	// is no request.
	ResyncID string `json:"resync"`
	// SnapshotInterval is the number of blocks between the node's state sync snapshots, or 0 if the node takes
	// none.
	SnapshotInterval int64 `json:"snapshotInterval"`
	// HaltHeight is the value of HaltHeightVariable that is in effect.
	HaltHeight int64 `json:"haltHeight"`
	// JoinedExistingChain is true if the node has joined an existing chain. Such a node state-syncs from that chain's
	// public nodes, and not from the other nodes of its ValidatorNetwork.
	JoinedExistingChain bool `json:"joined"`
	// IsSupported is true for every rollcall-node that this version of Rollcall can work with; see nodepod.CheckWrapper.
	IsSupported bool `json:"reverts"`
	// SetAsideHeight is the last height of the chain data that the node has moved aside in order to state-sync; 0 if it
	// has not done so. A node does that if it is so far behind that a state sync is faster than a replay of the missing
	// blocks.
	SetAsideHeight int64 `json:"setAsideHeight,omitempty"`
	// FailedSync is why such a state sync has failed, if the node replays the blocks instead.
	FailedSync string `json:"failedSync,omitempty"`
	// UnknownSettings has warnings about settings that the user has specified, but that do not occur in the chain
	// binary's default configuration files.
	UnknownSettings []string `json:"unknownSettings,omitempty"`
}

// Reports holds the latest report of each kind in a container's log. A field is nil if the log has no such report.
type Reports struct {
	Prepared *Prepared
	Sync     *ResyncStatus
	Startup  *StartupActivity
}

// ParseReports finds the reports in any part of a container's log.
func ParseReports(text string) (reports Reports) {
	for line := range strings.Lines(text) {
		mayBeReport := strings.Contains(line, PreparedMessage) ||
			strings.Contains(line, ResyncStatusMessage) ||
			strings.Contains(line, StartupActivityMessage)
		if !mayBeReport {
			continue
		}
		var entry struct {
			Prepared
			Message string           `json:"msg"`
			Sync    *ResyncStatus    `json:"sync"`
			Work    *StartupActivity `json:"work"`
		}
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			continue
		}
		switch {
		case entry.Message == PreparedMessage:
			reports.Prepared = &entry.Prepared
		case entry.Message == ResyncStatusMessage && entry.Sync != nil:
			reports.Sync = entry.Sync
		case entry.Message == StartupActivityMessage:
			reports.Startup = entry.Work
		}
	}
	return reports
}
