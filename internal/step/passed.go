package step

import (
	"encoding/json"
	"os"
	"sync"
	"time"
)

// passedWithin is how long ago a node may have told a lower height for the chain to count as
// one that makes blocks; on a slow chain, one of its block times.
const passedWithin = 3 * time.Second

// passed is the last height that the chain has left behind, as one node told it. The next step
// of a run knows from it that the chain makes blocks, and needn't wait for one.
type passed struct {
	mu   sync.Mutex
	last passedHeight
	file string // for the next container of the pod; empty where the steps are one process
}

type passedHeight struct {
	Height int64
	Told   time.Time // when it was still the node's highest
	Within time.Duration
}

// passedIn goes on from what the steps before have left in a file. One that is missing or
// half written only costs the wait for a block.
func passedIn(file string) *passed {
	var last passedHeight
	if raw, err := os.ReadFile(file); err != nil || json.Unmarshal(raw, &last) != nil {
		return &passed{file: file}
	}
	return &passed{file: file, last: last}
}

func (p *passed) note(height int64, told time.Time, interval time.Duration) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = passedHeight{Height: height, Told: told, Within: max(passedWithin, interval)}
	if raw, err := json.Marshal(p.last); err == nil && p.file != "" {
		_ = os.WriteFile(p.file, raw, 0o644) // see passedIn
	}
}

// lately returns a height that the chain has left behind a moment ago, or 0.
func (p *passed) lately(now time.Time) int64 {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if age := now.Sub(p.last.Told); age < 0 || age > p.last.Within { // a clock may be set back
		return 0
	}
	return p.last.Height
}

// NoteHeight tells the next step of the run which height was the highest at a time.
func (s *Session) NoteHeight(height int64, at time.Time) { s.passed.note(height, at, 0) }

// PassedHeight returns a height that an earlier step of the run has seen a moment ago, or 0. Any block
// above it shows that the chain runs.
func (s *Session) PassedHeight(now time.Time) int64 { return s.passed.lately(now) }
