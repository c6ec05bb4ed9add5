package node

import (
	"context"
	"os"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// sustained is the number of busy intervals in a row that count as work. A daemon that hangs still collects
// its garbage and saves its address book from time to time.
const sustained = 3

// workMeter adds up the time for which a daemon has worked on its start.
type workMeter struct {
	before work
	streak int
	busy   time.Duration
}

// add takes the measurement of one interval. responds is true once the daemon serves requests and peers.
func (w *workMeter) add(now work, responds bool) {
	if responds && now.exceedsServing(w.before) || !responds && now.exceeds(w.before) {
		w.streak++
	} else {
		w.streak = 0
	}
	if w.before = now; w.streak >= sustained {
		w.busy += workEvery
	}
}

// startPhase names the work of a daemon that has no block yet; empty if it only waits for its peers.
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

// reportWork logs the work of a slow start until the node has a block. A run waits for as long as that work grows.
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
		if meter.add(workOf(os.Getpid()), responds); time.Since(reported) >= resync.ReportEvery {
			reported = time.Now()
			m.log.Info(nodeapi.WorkMessage, "work", nodeapi.Work{Phase: phase, BusySeconds: int64(meter.busy / time.Second)})
		}
	}
}
