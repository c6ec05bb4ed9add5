package node

import (
	"context"
	"os"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// minBusyStreak is the number of consecutive busy intervals that count as work. A chain binary that hangs is still
// busy now and then, when it collects garbage or saves its address book.
const minBusyStreak = 3

// workMeter adds up the time for which a starting chain binary has been busy.
type workMeter struct {
	before resourceUsage
	streak int
	busy   time.Duration
}

// add takes the measurement of one interval. responds is true once the chain binary serves requests and peers.
func (w *workMeter) add(now resourceUsage, responds bool) {
	busy := now.exceeds(w.before)
	if responds {
		busy = now.exceedsServing(w.before)
	}
	if busy {
		w.streak++
	} else {
		w.streak = 0
	}
	w.before = now
	if w.streak >= minBusyStreak {
		w.busy += workEvery
	}
}

// startPhase describes what a chain binary without a block is doing. It is empty if the binary only waits for its
// peers.
func startPhase(seen symptoms, responds bool) string {
	switch {
	case seen.sync.Restoring():
		return seen.sync.Phase()
	case responds:
		return ""
	case seen.migrating:
		return "running the migrations of the upgrade"
	}
	return "loading the chain data"
}

// reportWork logs the progress of a slow start until the node has a block. A step that waits for the node extends
// its timeout while the reported busy time grows.
func (m *monitor) reportWork(ctx context.Context) {
	var meter workMeter
	reported := time.Now()
	for range ticks(ctx, workEvery) {
		m.mu.Lock()
		responds, hasBlock := m.progress.startup > 0, m.progress.height > 0
		m.mu.Unlock()
		if hasBlock {
			return
		}
		phase := startPhase(m.output.symptoms(), responds)
		if phase == "" {
			continue
		}
		meter.add(usageOf(os.Getpid()), responds)
		if time.Since(reported) >= resync.ReportEvery {
			reported = time.Now()
			m.log.Info(nodeapi.WorkMessage, "work", nodeapi.Work{Phase: phase, BusySeconds: int64(meter.busy / time.Second)})
		}
	}
}
