package node

import (
	"context"
	"os"
	"time"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// A chain binary that loads or migrates a large database may log nothing for a long time. This file logs how long the
// binary has been busy, so that Rollcall can tell a slow start from a hung one.

// minBusyStreak is the number of consecutive busy intervals that count as work. A chain binary that hangs is still
// busy now and then, when it collects garbage or saves its address book.
const minBusyStreak = 3

// busyTimeMeter adds up the time for which a starting chain binary has been busy.
type busyTimeMeter struct {
	previousUsage resourceUsage
	busyStreak    int
	busyTime      time.Duration
}

// add records the usage that was measured at the end of one usageSampleInterval. isServing is true once the chain
// binary serves requests and peers.
func (b *busyTimeMeter) add(usage resourceUsage, isServing bool) {
	busy := usage.isBusySince(b.previousUsage)
	if isServing {
		busy = usage.isBusyWhileServingSince(b.previousUsage)
	}
	if busy {
		b.busyStreak++
	} else {
		b.busyStreak = 0
	}
	b.previousUsage = usage
	if b.busyStreak >= minBusyStreak {
		b.busyTime += usageSampleInterval
	}
}

// startPhase describes what a chain binary is doing before it has its first block. It is empty if the binary only waits
// for its peers.
func startPhase(logged symptoms, isServing bool) string {
	switch {
	case logged.stateSync.IsRestoring():
		return logged.stateSync.DescribeProgress()
	case isServing:
		return ""
	case logged.migrating:
		return "running the migrations of the upgrade"
	}
	return "loading the chain data"
}

// reportStartupActivity logs the progress of a slow start until the node has a block. A Rollcall operation that waits for the node
// extends its timeout while the reported busy time grows.
func (m *monitor) reportStartupActivity(ctx context.Context) {
	var meter busyTimeMeter
	reportedAt := time.Now()
	for range ticks(ctx, usageSampleInterval) {
		m.mu.Lock()
		isServing, hasBlock := m.progress.startupTime > 0, m.progress.height > 0
		m.mu.Unlock()
		if hasBlock {
			return
		}
		phase := startPhase(m.output.symptoms(), isServing)
		if phase == "" {
			continue
		}
		meter.add(descendantsUsage(os.Getpid()), isServing)
		if time.Since(reportedAt) >= resync.ReportInterval {
			reportedAt = time.Now()
			m.log.Info(nodeapi.StartupActivityMessage, "work", nodeapi.StartupActivity{Phase: phase, BusySeconds: int64(meter.busyTime / time.Second)})
		}
	}
}
