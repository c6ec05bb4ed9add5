package nodelog

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// StateSync is what CometBFT has logged about a state sync. Its RPC shows only height 0.
type StateSync struct {
	Searching bool // it has accepted no snapshot since it last began to search
	Offered   bool // a peer has offered a snapshot
	Chunks    int  // applied of the accepted snapshot
	Total     int  // chunks of that snapshot; 0 until the first is fetched
}

// The fields of a line about a chunk, as plain text or JSON.
var (
	chunkField = regexp.MustCompile(`\bchunk(?:=|":)(\d{1,9})`)
	totalField = regexp.MustCompile(`\btotal(?:=|":)(\d{1,9})`)
)

// Scan takes in the next line of the log.
func (e *StateSync) Scan(line string) {
	switch {
	case !strings.Contains(line, "napshot"):
	case strings.Contains(line, "Discovering snapshots"):
		e.Searching, e.Chunks, e.Total = true, 0, 0
	case strings.Contains(line, "Discovered new snapshot"):
		e.Offered = true
	case strings.Contains(line, "Snapshot accepted"):
		e.Searching = false
	case strings.Contains(line, "Fetching snapshot chunk"):
		e.Total = numberIn(line, totalField, e.Total)
	case strings.Contains(line, "Applied snapshot chunk"):
		e.Searching, e.Chunks, e.Total = false, numberIn(line, chunkField, e.Chunks)+1, numberIn(line, totalField, e.Total)
	}
}

func numberIn(line string, field *regexp.Regexp, otherwise int) int {
	match := field.FindStringSubmatch(Tidy(line))
	if match == nil {
		return otherwise
	}
	n, _ := strconv.Atoi(match[1]) // the pattern admits only digits
	return n
}

// Restoring reports whether the node fetches or applies the chunks of a snapshot.
func (e *StateSync) Restoring() bool { return !e.Searching && e.Total+e.Chunks > 0 }

// Phase describes the progress of an accepted snapshot. The Cosmos SDK acknowledges a chunk once it is on the disk,
// but the last chunk only after the whole import.
func (e *StateSync) Phase() string {
	switch {
	case e.Total == 0:
		return fmt.Sprintf("restoring a snapshot: %d chunks applied", e.Chunks)
	case e.Chunks < e.Total-1:
		return fmt.Sprintf("restoring a snapshot: %d of %d chunks applied", e.Chunks, e.Total)
	}
	return "importing the snapshot"
}
