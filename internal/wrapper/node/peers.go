package node

import (
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file reads the genesis and the addresses of the node's peers from ConfigMaps, and waits until the peers' DNS
// names resolve.

const (
	pollInterval    = 250 * time.Millisecond // between two attempts to reach the peers
	lookupTimeout   = 2 * time.Second        // for a DNS lookup
	maxGenesisBytes = 256 << 20              // bytes after decompression
)

// chainInfo holds the genesis and the peers of the chain that the node runs on.
type chainInfo struct {
	id            string
	initialHeight int64
	genesis       []byte
	genesisSHA256 string
	// initialPeers are the nodes that the network started with, as id@host:port, without this node.
	initialPeers []string
	// laterPeers are the nodes that a later scale-up may have started, in the same format. They need not exist.
	laterPeers []string
	inGenesis  bool // this node is one of those that the network started with
	// publicRPC holds the URLs of public RPC nodes, if the node joins an existing chain. The node queries those RPC nodes instead of
	// its peers to find out whether another process signs with this node's key.
	publicRPC []string
}

// readChainInfo reads the genesis and the peers from ConfigMap chain-genesis, which is mounted at dir.
func readChainInfo(dir, ownNodeID string) (info chainInfo, err error) {
	if info.genesis, err = readGenesis(dir); err != nil {
		return chainInfo{}, fault.New(fault.Config, "read genesis: %w", err).WithAdvice("check that ConfigMap chain-genesis is mounted")
	}
	if info.id, info.initialHeight, err = parseGenesisHeader(info.genesis); err != nil {
		return chainInfo{}, err
	}
	sum := sha256.Sum256(info.genesis)
	info.genesisSHA256 = hex.EncodeToString(sum[:])
	err = info.readPeerLists(dir, ownNodeID)
	return info, err
}

// readPeerLists reads the addresses of the network's other nodes from ConfigMap chain-genesis.
func (c *chainInfo) readPeerLists(dir, ownNodeID string) (err error) {
	c.initialPeers, c.inGenesis, err = readPeers(filepath.Join(dir, "persistent_peers"), ownNodeID)
	if err == nil {
		c.laterPeers, _, err = readPeers(filepath.Join(dir, "later_peers"), ownNodeID)
		if errors.Is(err, fs.ErrNotExist) {
			c.laterPeers, err = laterPeersFromSummary(dir, c.initialPeers, ownNodeID), nil
		}
	}
	if err != nil {
		return fault.New(fault.Config, "read peers: %w", err).WithAdvice("check that ConfigMap chain-genesis is mounted")
	}
	return nil
}

// addedPeers returns the addresses of the validators whose keys were generated after the genesis. Each is an entry of
// the settings ConfigMap. An invalid entry is only logged, because it must not keep the node from starting.
func addedPeers(settingsDir, ownNodeID string, log *slog.Logger) (added []string) {
	entries, _ := fs.Glob(os.DirFS(settingsDir), nodeapi.PeerEntry("*")) // the pattern is valid
	for _, entry := range entries {
		peers, _, err := readPeers(filepath.Join(settingsDir, entry), ownNodeID)
		if err != nil {
			log.Warn("ignoring an entry of ConfigMap chain-settings", "entry", entry, "error", err)
		}
		added = append(added, peers...)
	}
	return added
}

// readGenesis reads genesis.json, or else genesis.json.gz. A large genesis is compressed, because a ConfigMap holds
// only 1 MiB.
func readGenesis(dir string) ([]byte, error) {
	raw, err := os.ReadFile(filepath.Join(dir, "genesis.json"))
	if !errors.Is(err, fs.ErrNotExist) {
		return raw, err
	}
	f, err := os.Open(filepath.Join(dir, "genesis.json.gz"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(unzipped, maxGenesisBytes))
}

// readPeers reads a comma-separated list of peers. It omits this node from the result, and sets listsSelf if the list
// has this node.
func readPeers(path, ownNodeID string) (peers []string, listsSelf bool, err error) {
	list, err := os.ReadFile(path)
	if err != nil {
		return nil, false, err
	}
	for peer := range strings.SplitSeq(string(list), ",") {
		peer = strings.TrimSpace(peer)
		if peer == "" {
			continue
		}
		id, addr, ok := strings.Cut(peer, "@")
		if _, _, err := net.SplitHostPort(addr); !ok || err != nil {
			return nil, false, fmt.Errorf("%q is not id@host:port", peer)
		}
		if id == ownNodeID {
			listsSelf = true
			continue
		}
		peers = append(peers, peer)
	}
	return peers, listsSelf, nil
}

func hostsOf(peers []string) (hosts []string) {
	for _, p := range peers {
		_, addr, _ := strings.Cut(p, "@")
		if host, _, err := net.SplitHostPort(addr); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

var errUnresolved = errors.New("some peer names do not resolve yet")

// awaitPeers waits until the peers' DNS names resolve, because CometBFT resolves them only once, at startup. If no
// name resolves, a genesis node starts anyway, because it may be the first node to start. Any other node fails,
// because it has no peer to sync from.
func (c Config) awaitPeers(ctx context.Context, info chainInfo, log *slog.Logger) error {
	var lastErr error
	var firstResolved time.Time
	resolved := 0
	hosts := hostsOf(info.initialPeers)
	err := backoff.Retry(ctx, backoff.Within(c.PeerTimeout, retry.NewConstant(pollInterval)), func(ctx context.Context) error {
		resolved, lastErr = resolveHosts(ctx, hosts)
		if resolved > 0 && firstResolved.IsZero() {
			firstResolved = time.Now()
		}
		waitedForOthers := resolved > 0 && time.Since(firstResolved) >= c.DNSSettleTime
		if lastErr == nil || waitedForOthers {
			return nil
		}
		return retry.RetryableError(errUnresolved)
	})
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("wait for peers: %w", context.Cause(ctx))
	case lastErr == nil:
		return nil
	case err == nil || info.inGenesis:
		log.Warn("starting without the peers whose names do not resolve", "resolved", resolved, "of", len(hosts), "error", lastErr)
		return nil
	}
	return fault.New(fault.Transient, "cannot resolve any of the peers %s: %w", strings.Join(hosts, ", "), lastErr).
		WithAdvice("check that the peers' pods exist: %s", remedy.Kubectl("get pods"))
}

// resolveHosts counts the hosts whose names resolve, and returns the last error of the others.
func resolveHosts(ctx context.Context, hosts []string) (resolved int, lastErr error) {
	for _, host := range hosts {
		lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
		_, err := net.DefaultResolver.LookupHost(lookupCtx, host)
		cancel()
		if err != nil {
			lastErr = fmt.Errorf("resolve %s: %w", host, err)
			continue
		}
		resolved++
	}
	return resolved, lastErr
}

// resolvablePeers returns the peers whose DNS names resolve now. It is used for nodes that may have been added after
// the genesis. CometBFT would also find those nodes by peer exchange, but only by IP address. A restarted pod has a new
// IP address, so a node without their names would be isolated once all other pods have restarted.
func resolvablePeers(ctx context.Context, candidates []string) (peers []string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout) // one timeout for all lookups, because there may be many
	defer cancel()
	for _, peer := range candidates {
		if resolved, _ := resolveHosts(ctx, hostsOf([]string{peer})); resolved > 0 {
			peers = append(peers, peer)
		}
	}
	return peers
}
