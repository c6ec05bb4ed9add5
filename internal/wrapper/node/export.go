package node

import (
	"crypto/rand"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

const (
	// minHaltAgeForExport is how old the node's last block must be before the chain counts as halted and the node
	// serves its data.
	minHaltAgeForExport = 10 * time.Second
	// exportWriteTimeout limits the wait for a client that has stopped reading.
	exportWriteTimeout = time.Minute
)

// serveData returns a handler that serves an archive of the node's chain data to the network's other nodes, one request
// at a time. It is meant for a halted chain, where state sync can be impossible because no node takes a new snapshot.
// It refuses the request while the chain produces blocks.
func serveData(m *monitor) http.HandlerFunc {
	var exporting sync.Mutex
	return func(w http.ResponseWriter, _ *http.Request) {
		m.mu.Lock()
		latest := m.progress.latest
		m.mu.Unlock()
		synced := latest.status != nil && latest.status.Height != 0 && !latest.status.CatchingUp
		if !synced || latest.takenAt.Sub(latest.status.BlockTime) < minHaltAgeForExport {
			http.Error(w, "the node serves its data only while the chain is halted", http.StatusConflict)
			return
		}
		if !exporting.TryLock() {
			http.Error(w, "another node copies the data", http.StatusTooManyRequests)
			return
		}
		defer exporting.Unlock()
		w.Header().Set("ETag", strconv.Quote(rand.Text())) // a random ETag prevents resuming, because each archive differs
		m.log.Info("serving the chain data to a sibling", "height", latest.status.Height)
		if err := resync.Export(deadlineWriter{w}, m.settings.config.Home); err != nil {
			m.log.Warn("failed to serve the chain data", "error", err)
		}
	}
}

// deadlineWriter gives each write its own deadline.
type deadlineWriter struct{ http.ResponseWriter }

func (w deadlineWriter) Write(p []byte) (int, error) {
	if err := http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(exportWriteTimeout)); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(p)
}
