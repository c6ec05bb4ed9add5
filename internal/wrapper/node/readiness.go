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

// readyTimeout limits the query of the node's status. It is below the readiness probe's timeout of two seconds.
const readyTimeout = 1500 * time.Millisecond

// The kubelet probes at most once a second. While the node is catching up, the response to a probe is delayed by up to
// maxProbeDelay, and the node is polled in the meantime. The pod then becomes ready as soon as the node has caught up,
// and not a second later. The delay is below Kubernetes' default probe timeout of one second.
const maxProbeDelay, probePollInterval = 900 * time.Millisecond, 100 * time.Millisecond

// serveHTTP runs rollcall-node's HTTP server. /readyz returns 200 while the node has blocks, is not catching up,
// is not behind its peers, and has no consensus failure. If the chain halts for lack of a quorum, all nodes stay
// ready, so that Services still reach the validators that the chain needs to resume. The server also serves the
// node's list of snapshots, the code of its contracts, its chain data, and the digest of its settings.
func serveHTTP(ctx context.Context, address string, m *monitor) {
	mux := http.NewServeMux()
	mux.Handle("GET /readyz", readinessHandler(m))
	mux.Handle("GET "+snapshotOfferPath, serveSnapshotOffer(m.settings.config.Home, m.settings.config.configuredSnapshotInterval()))
	mux.Handle("GET "+codePath, serveCodeFiles(m.settings.config.Home))
	mux.Handle("GET "+nodeapi.DataPath, serveData(m))
	mux.HandleFunc("GET "+nodeapi.SettingsPath, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, nodeapi.SettingsDigest(m.settings.activeFiles()))
	})
	server := &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: time.Second}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.ListenAndServe(); err != nil && ctx.Err() == nil {
		m.log.Error("failed to serve the readiness endpoint", "error", err)
	}
}

func readinessHandler(m *monitor) http.Handler {
	client := comet.New(comet.WithTimeout(readyTimeout))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := client.Status(r.Context(), m.rpc)
		if err == nil && status.CatchingUp {
			status = awaitSynced(r.Context(), client, m.rpc, status)
		}
		unreadyReason := m.unreadyReason()
		switch {
		case err != nil:
			unreadyReason = err.Error()
		case status.Height < 1:
			unreadyReason = "no block yet"
		case status.CatchingUp:
			unreadyReason = fmt.Sprintf("catching up, at height %d", status.Height)
		}
		if unreadyReason != "" {
			http.Error(w, unreadyReason, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "height %d\n", status.Height)
	})
}

// awaitSynced returns a node's status once the node has caught up, or initialStatus after maxProbeDelay.
func awaitSynced(ctx context.Context, client *comet.Client, rpc chains.Endpoint, initialStatus chains.Node) chains.Node {
	ctx, cancel := context.WithTimeout(ctx, maxProbeDelay)
	defer cancel()
	for range ticks(ctx, probePollInterval) {
		if status, err := client.Status(ctx, rpc); err == nil && !status.CatchingUp {
			return status
		}
	}
	return initialStatus
}
