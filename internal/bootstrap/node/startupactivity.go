package node

import (
	"context"
	"os"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// A chain binary that loads or migrates a large database may log nothing for a long time. This file logs how long the
// binary has been busy, so that Rollcall can tell a slow start from a hung one.

// minBusyStreak is the number of consecutive busy intervals that count as work. A chain binary that hangs is still
// busy now and then, when it collects garbage or saves its address book.
const minBusyStreak = 3

// busyTimeMeter adds up the time for which a starting chain binary has been busy.
type workMeter struct {
	before resourceUsage
	streak int
	busy   time.Duration
}

// add takes the measurement of one interval. isServing is true once the chain binary serves requests and peers.
func (w *workMeter) add(usage resourceUsage, isServing bool) {
	busy := usage.exceeds(w.before)
	if isServing {
		busy = usage.exceedsServing(w.before)
	}
	if busy {
		w.streak++
	} else {
		w.streak = 0
	}
	w.before = usage
	if w.streak >= minBusyStreak {
		w.busy += workEvery
	}
}

// startPhase describes what a chain binary without a block is doing. It is empty if the binary only waits for its
// peers.
func startPhase(logged symptoms, isServing bool) string {
	switch {
	case logged.sync.Restoring():
		return logged.sync.Phase()
	case isServing:
		return ""
	case logged.migrating:
		return "running the migrations of the upgrade"
	}
	return "loading the chain data"
}

// reportStartupActivity logs the progress of a slow start until the node has a block. A Rollcall operation that waits for the node
// extends its timeout while the reported busy time grows.
func (m *monitor) reportWork(ctx context.Context) {
	var meter workMeter
	reportedAt := time.Now()
	for range ticks(ctx, workEvery) {
		m.mu.Lock()
		isServing, hasBlock := m.progress.startup > 0, m.progress.height > 0
		m.mu.Unlock()
		if hasBlock {
			return
		}
		phase := startPhase(m.output.symptoms(), isServing)
		if phase == "" {
			continue
		}
		meter.add(usageOf(os.Getpid()), isServing)
		if time.Since(reportedAt) >= resync.ReportEvery {
			reportedAt = time.Now()
			m.log.Info(nodeapi.WorkMessage, "work", nodeapi.Work{Phase: phase, BusySeconds: int64(meter.busy / time.Second)})
		}
	}
}
