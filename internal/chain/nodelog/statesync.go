package nodelog

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// StateSync is the progress of a state sync, parsed from CometBFT's log. The node's RPC cannot provide it:
// during a state sync, the RPC only reports height 0.
type StateSync struct {
	Searching bool // the node is discovering snapshots, and has not accepted one
	Offered   bool // a peer has offered a snapshot
	Chunks    int  // applied chunks of the accepted snapshot
	Total     int  // chunks of that snapshot; 0 until the first is fetched
}

// The fields of a line about a chunk, as plain text or JSON.
var (
	chunkField = regexp.MustCompile(`\bchunk(?:=|":)(\d{1,9})`)
	totalField = regexp.MustCompile(`\btotal(?:=|":)(\d{1,9})`)
)

// Scan updates the progress from the next line of the log.
func (s *StateSync) Scan(line string) {
	switch {
	case !strings.Contains(line, "napshot"): // matches "Snapshot" and "snapshot"
	case strings.Contains(line, "Discovering snapshots"):
		s.Searching, s.Chunks, s.Total = true, 0, 0
	case strings.Contains(line, "Discovered new snapshot"):
		s.Offered = true
	case strings.Contains(line, "Snapshot accepted"):
		s.Searching = false
	case strings.Contains(line, "Fetching snapshot chunk"):
		s.Total = numberIn(line, totalField, s.Total)
	case strings.Contains(line, "Applied snapshot chunk"):
		s.Searching = false
		s.Chunks = numberIn(line, chunkField, s.Chunks) + 1
		s.Total = numberIn(line, totalField, s.Total)
	}
}

// numberIn returns the number that field captures in a line, or fallback if the line has no such field.
func numberIn(line string, field *regexp.Regexp, fallback int) int {
	match := field.FindStringSubmatch(CleanLine(line))
	if match == nil {
		return fallback
	}
	n, _ := strconv.Atoi(match[1]) // the pattern admits only digits
	return n
}

// IsRestoring reports whether the node fetches or applies the chunks of a snapshot.
func (s *StateSync) IsRestoring() bool { return !s.Searching && s.Total+s.Chunks > 0 }

// DescribeProgress describes the progress of an accepted snapshot. The Cosmos SDK reports each chunk as applied once it
// is on the disk, except for the last chunk, which it reports only after importing the whole snapshot. If only the last
// chunk is missing, the node is therefore described as importing.
func (s *StateSync) DescribeProgress() string {
	switch {
	case s.Total == 0:
		return fmt.Sprintf("restoring a snapshot: %d chunks applied", s.Chunks)
	case s.Chunks < s.Total-1:
		return fmt.Sprintf("restoring a snapshot: %d of %d chunks applied", s.Chunks, s.Total)
	}
	return "importing the snapshot"
}
