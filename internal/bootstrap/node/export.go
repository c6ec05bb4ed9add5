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
	// exportPatience bounds the wait for a reader that has stopped.
	exportPatience = time.Minute
)

// serveData serves an archive of the node's chain data to one sibling at a time, and only while the
// chain is halted: state sync needs a snapshot, which a halted chain cannot make.
func serveData(m *monitor) http.HandlerFunc {
	var busy sync.Mutex
	return func(w http.ResponseWriter, _ *http.Request) {
		m.mu.Lock()
		s := m.progress.latest
		m.mu.Unlock()
		if s.own == nil || s.own.Height == 0 || s.own.CatchingUp || s.at.Sub(s.own.BlockTime) < idleAge {
			http.Error(w, "the node serves its data only while the chain is halted", http.StatusConflict)
			return
		}
		if !busy.TryLock() {
			http.Error(w, "another node copies the data", http.StatusTooManyRequests)
			return
		}
		defer busy.Unlock()
		w.Header().Set("ETag", strconv.Quote(rand.Text())) // no two archives are equal, so none can be resumed
		m.log.Info("serving the chain data to a sibling", "height", s.own.Height)
		if err := resync.Export(patientWriter{w}, m.trial.c.Home); err != nil {
			m.log.Warn("failed to serve the chain data", "error", err)
		}
	}
}

// patientWriter gives each write its own deadline.
type patientWriter struct{ http.ResponseWriter }

func (w patientWriter) Write(p []byte) (int, error) {
	if err := http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(exportPatience)); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(p)
}
