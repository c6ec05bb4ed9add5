package nodelog

import "strings"

// StateSync is what CometBFT has logged about a state sync. Its RPC shows only height 0.
type StateSync struct {
	Searching bool // it has accepted no snapshot since it last began to search
	Offered   bool // a peer has offered a snapshot
	Chunks    int  // applied of the accepted snapshot
}

// Scan takes in the next line of the log.
func (e *StateSync) Scan(line string) {
	switch {
	case !strings.Contains(line, "napshot"):
	case strings.Contains(line, "Discovering snapshots"):
		e.Searching, e.Chunks = true, 0
	case strings.Contains(line, "Discovered new snapshot"):
		e.Offered = true
	case strings.Contains(line, "Snapshot accepted"):
		e.Searching = false
	case strings.Contains(line, "Applied snapshot chunk"):
		e.Searching, e.Chunks = false, e.Chunks+1
	}
}
