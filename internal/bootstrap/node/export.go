package node

import (
	"crypto/rand"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
)

const (
	// idleAge is how old a node's last block must be before the node serves its data.
	idleAge = 10 * time.Second
	// exportWriteTimeout limits the wait for a client that has stopped reading.
	exportWriteTimeout = time.Minute
)

// serveData serves an archive of the node's chain data to the network's other nodes, one request at a time. It
// serves only while the chain is halted. State sync may be impossible then, because a halted chain takes no new
// snapshot.
func serveData(m *monitor) http.HandlerFunc {
	var busy sync.Mutex
	return func(w http.ResponseWriter, _ *http.Request) {
		m.mu.Lock()
		s := m.progress.latest
		m.mu.Unlock()
		synced := s.own != nil && s.own.Height != 0 && !s.own.CatchingUp
		if !synced || s.at.Sub(s.own.BlockTime) < idleAge {
			http.Error(w, "the node serves its data only while the chain is halted", http.StatusConflict)
			return
		}
		if !busy.TryLock() {
			http.Error(w, "another node copies the data", http.StatusTooManyRequests)
			return
		}
		defer busy.Unlock()
		w.Header().Set("ETag", strconv.Quote(rand.Text())) // archives differ, so a download must not be resumed
		m.log.Info("serving the chain data to a sibling", "height", s.own.Height)
		if err := resync.Export(deadlineWriter{w}, m.trial.config.Home); err != nil {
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
