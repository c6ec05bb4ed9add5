package node

import (
	"context"
	"fmt"
	"net/http"
	"time"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// readyTimeout is below the two seconds that the probe allows.
const readyTimeout = 1500 * time.Millisecond

// The kubelet probes at most once a second. A probe of a syncing node is held for most of that second,
// so that the pod is ready as soon as the node is. The hold is below a probe's default timeout.
const syncHold, syncPoll = 900 * time.Millisecond, 100 * time.Millisecond

// serveReady runs rollcall-node's HTTP server. /readyz returns 200 while the node has blocks, is not catching up,
// is not behind its peers, and has no consensus failure. If the chain halts for lack of a quorum, all nodes stay
// ready, so that Services still reach the validators that the chain needs to resume. The server also serves the
// node's list of snapshots, its chain data, and the digest of its settings.
func serveReady(ctx context.Context, address string, m *monitor) {
	mux := http.NewServeMux()
	mux.Handle("GET /readyz", ready(m))
	mux.Handle("GET "+offerPath, serveOffer(m.trial.config.Home, m.trial.config.configuredInterval()))
	mux.Handle("GET "+nodeapi.DataPath, serveData(m))
	mux.HandleFunc("GET "+nodeapi.SettingsPath, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, nodeapi.SettingsDigest(m.trial.files()))
	})
	s := &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: time.Second}
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	if err := s.ListenAndServe(); err != nil && ctx.Err() == nil {
		m.log.Error("failed to serve the readiness endpoint", "error", err)
	}
}

func ready(m *monitor) http.Handler {
	client := comet.New(comet.WithTimeout(readyTimeout))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n, err := client.Status(r.Context(), m.rpc)
		if err == nil && n.CatchingUp {
			n = awaitSynced(r.Context(), client, m.rpc, n)
		}
		why := m.unreadyReason()
		switch {
		case err != nil:
			why = err.Error()
		case n.Height < 1:
			why = "no block yet"
		case n.CatchingUp:
			why = fmt.Sprintf("catching up, at height %d", n.Height)
		}
		if why != "" {
			http.Error(w, why, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "height %d\n", n.Height)
	})
}

// awaitSynced returns a node's status once the node has caught up, or the given status after syncHold.
func awaitSynced(ctx context.Context, client *comet.Client, rpc chains.Endpoint, syncing chains.Node) chains.Node {
	ctx, cancel := context.WithTimeout(ctx, syncHold)
	defer cancel()
	for range ticks(ctx, syncPoll) {
		if n, err := client.Status(ctx, rpc); err == nil && !n.CatchingUp {
			return n
		}
	}
	return syncing
}
