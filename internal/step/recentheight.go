package step

import (
	"encoding/json"
	"os"
	"sync"
	"time"
)

// recentHeightTTL is how long an observed height stays usable. If the chain's block interval is longer, the height
// stays usable for that interval.
const recentHeightTTL = 3 * time.Second

// recentHeight passes a recently observed height from one step to the next. If the next step finds a higher block, the
// chain is running, and that step need not wait for a new block.
type recentHeight struct {
	mu   sync.Mutex
	last heightObservation
	file string // read by the pod's next container; empty if the steps share a process
}

// heightObservation is a height and the time at which it was seen. It is stored as JSON in recentHeight.file.
type heightObservation struct {
	Height     int64
	ObservedAt time.Time     `json:"Told"` // when Height was the node's latest height
	ValidFor   time.Duration `json:"Within"`
}

// loadRecentHeight reads the observation that an earlier step has written. It ignores a missing or incomplete file,
// because the step then merely has to wait for one new block.
func loadRecentHeight(file string) *recentHeight {
	var last heightObservation
	if raw, err := os.ReadFile(file); err != nil || json.Unmarshal(raw, &last) != nil {
		return &recentHeight{file: file}
	}
	return &recentHeight{file: file, last: last}
}

func (r *recentHeight) record(height int64, observedAt time.Time, interval time.Duration) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = heightObservation{Height: height, ObservedAt: observedAt, ValidFor: max(recentHeightTTL, interval)}
	if raw, err := json.Marshal(r.last); err == nil && r.file != "" {
		_ = os.WriteFile(r.file, raw, 0o644) // without the file, the next step merely waits for one new block
	}
}

// heightIfFresh returns the observed height, or 0 if the observation has expired.
func (r *recentHeight) heightIfFresh(now time.Time) int64 {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if age := now.Sub(r.last.ObservedAt); age < 0 || age > r.last.ValidFor { // the age is negative if the clock was set back
		return 0
	}
	return r.last.Height
}

// RecordRecentHeight records the chain's latest height at a given time, for the next step of the run.
func (s *Session) RecordRecentHeight(height int64, observedAt time.Time) {
	s.recentHeight.record(height, observedAt, 0)
}

// RecentHeight returns a height that an earlier step of the run has seen a moment ago, or 0. Any block
// above it shows that the chain runs.
func (s *Session) RecentHeight(now time.Time) int64 { return s.recentHeight.heightIfFresh(now) }
