package node

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// A Service picks any ready pod, and cannot select the nodes that have the whole history. So a devnet's Service for
// clients targets ports of rollcall-node, which forwards each connection to such a node. All pods prefer the same
// node, so that clients also see one mempool and one height.

// routedPorts maps each port for clients to the chain binary's port: RPC, REST and gRPC.
var routedPorts = map[int]int{26671: RPCPort, 26672: 1317, 26673: 9090}

// rankingLifetime is how long the router reuses its order of the nodes. A node needs longer to restart on other data.
const rankingLifetime = time.Second

// router forwards the connections of clients.
type router struct {
	// nodes has this node among its peerHosts, as ownHost.
	nodes   localNode
	ownHost string
	client  *comet.Client

	mu       sync.Mutex
	hosts    []string // the best first
	rankedAt time.Time
}

// routeClients serves routedPorts until ctx ends.
func (c Config) routeClients(ctx context.Context, local localNode, log *slog.Logger) {
	local.peerHosts = append(slices.Clone(local.peerHosts), c.IP)
	r := &router{nodes: local, ownHost: c.IP, client: comet.New(comet.WithTimeout(requestTimeout))}
	var listeners sync.WaitGroup
	defer listeners.Wait()
	for port, target := range routedPorts {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", hostPort(c.ListenAddress, port))
		if err != nil {
			log.Error("failed to serve a port for clients", "error", err)
			continue
		}
		listeners.Go(func() { r.serve(ctx, listener, target) })
	}
}

func (r *router) serve(ctx context.Context, listener net.Listener, targetPort int) {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for range ticks(ctx, pollInterval) { // Accept also fails while the process has no free file descriptor
		for {
			client, err := listener.Accept()
			if err != nil {
				break
			}
			go r.forward(ctx, client, targetPort)
		}
	}
}

// forward connects a client to the best node that accepts the connection.
func (r *router) forward(ctx context.Context, client net.Conn, port int) {
	defer func() { _ = client.Close() }()
	dialer := net.Dialer{Timeout: requestTimeout}
	for _, host := range r.rankedHosts(ctx) {
		if server, err := dialer.DialContext(ctx, "tcp", hostPort(host, port)); err == nil {
			relay(client, server)
			return
		}
	}
}

// relay copies both directions until the server has finished, and closes the server's connection.
func relay(client, server net.Conn) {
	defer func() { _ = server.Close() }()
	go func() {
		_, _ = io.Copy(server, client)
		if tcp, ok := server.(*net.TCPConn); ok {
			_ = tcp.CloseWrite() // the client may still wait for the response
		}
	}()
	_, _ = io.Copy(client, server) // the client notices a broken connection
}

// rankedHosts returns the hosts of the synced nodes, the best first. Without any, it returns this node's host.
func (r *router) rankedHosts(ctx context.Context) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.rankedAt) < rankingLifetime {
		return r.hosts
	}
	var ranked []peer
	for _, grace := range []time.Duration{slowPeerGrace, requestTimeout} { // a slow answer is better than a wrong one
		peers, _ := r.nodes.queryPeersWithin(ctx, r.client, grace) // a node that does not respond gets no clients
		ranked = r.rank(peers)
		if len(ranked) > 0 && r.nodes.hasWholeHistory(ranked[0]) {
			break
		}
	}
	r.hosts, r.rankedAt = nil, time.Now()
	for _, p := range ranked {
		r.hosts = append(r.hosts, p.name)
	}
	if len(r.hosts) == 0 {
		r.hosts = []string{r.ownHost}
	}
	return r.hosts
}

// rank drops the nodes that are not synced, and orders the others by their history and then by their ordinal. peers has
// the highest block first.
func (r *router) rank(peers []peer) []peer {
	synced := slices.DeleteFunc(slices.Clone(peers), func(p peer) bool {
		return p.CatchingUp || p.Height == 0 || p.Height+maxReadyLag < peers[0].Height
	})
	missingBelow := func(p peer) int64 {
		if r.nodes.hasWholeHistory(p) {
			return 0
		}
		return p.Earliest
	}
	slices.SortFunc(synced, func(a, b peer) int {
		return cmp.Or(cmp.Compare(missingBelow(a), missingBelow(b)), cmp.Compare(r.ordinalOf(a), r.ordinalOf(b)))
	})
	return synced
}

var firstNumber = regexp.MustCompile(`\d+`)

// ordinalOf returns the ordinal in a node's name, so that all nodes agree on one order.
func (r *router) ordinalOf(p peer) int {
	name := p.name
	if name == r.ownHost {
		name = r.nodes.name
	}
	ordinal, _ := strconv.Atoi(firstNumber.FindString(name)) // without a number, any order will do
	return ordinal
}
