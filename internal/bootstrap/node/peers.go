package node

import (
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	pollEvery     = 250 * time.Millisecond
	lookupTimeout = 2 * time.Second
	maxGenesis    = 256 << 20 // unpacked
)

// chain is the network's public side as one node sees it.
type chain struct {
	id            string
	initialHeight int64
	genesis       []byte
	digest        string
	// peers are id@host:port of the nodes that the network started with, later those of
	// nodes that may have joined since; both without this node.
	peers, later []string
	inGenesis    bool // this node is one of the first
	// witnesses are URLs of RPC nodes of a chain that exists, which know who signs there.
	witnesses []string
}

// readChain reads what the ConfigMap chain-genesis has.
func readChain(dir, ownID string) (c chain, err error) {
	if c.genesis, err = readGenesis(dir); err != nil {
		return chain{}, fault.New(fault.Config, "read genesis: %w", err).Hint("check that ConfigMap chain-genesis is mounted")
	}
	if c.id, c.initialHeight, err = readHeader(c.genesis); err != nil {
		return chain{}, err
	}
	sum := sha256.Sum256(c.genesis)
	c.digest = hex.EncodeToString(sum[:])
	err = c.readNodes(dir, ownID)
	return c, err
}

// readNodes reads who else this deployment has.
func (c *chain) readNodes(dir, ownID string) (err error) {
	if c.peers, c.inGenesis, err = readPeers(filepath.Join(dir, "persistent_peers"), ownID); err == nil {
		c.later, _, err = readPeers(filepath.Join(dir, "later_peers"), ownID)
		if errors.Is(err, fs.ErrNotExist) { // the network is of an earlier version
			c.later, err = laterInSummary(dir, c.peers, ownID), nil
		}
	}
	if err != nil {
		return fault.New(fault.Config, "read peers: %w", err).Hint("check that ConfigMap chain-genesis is mounted")
	}
	return nil
}

// laterInSummary returns the nodes that aren't in the genesis by the list of all nodes, if there
// is one. They are pods of the first ones' Service.
func laterInSummary(dir string, first []string, ownID string) []string {
	var all genesis.Summary
	raw, err := os.ReadFile(filepath.Join(dir, "network.json"))
	if err != nil || json.Unmarshal(raw, &all) != nil || len(first) == 0 {
		return nil
	}
	_, service, _ := strings.Cut(hostsOf(first)[0], ".")
	all.Nodes = slices.DeleteFunc(all.Nodes, func(n genesis.Node) bool { return n.NodeID == ownID })
	_, later := all.Peers(func(n genesis.Node) string { return n.Name + "." + service })
	return later
}

// addedPeers returns the validators whose keys were generated after the genesis. An invalid entry must not keep
// the node from starting.
func addedPeers(settings, ownID string, log *slog.Logger) (all []string) {
	entries, _ := fs.Glob(os.DirFS(settings), nodeapi.PeerEntry("*")) // the pattern is valid
	for _, entry := range entries {
		peers, _, err := readPeers(filepath.Join(settings, entry), ownID)
		if err != nil {
			log.Warn("ignoring an entry of ConfigMap chain-settings", "entry", entry, "error", err)
		}
		all = append(all, peers...)
	}
	return all
}

// readGenesis reads a genesis that may be packed, since a ConfigMap holds a megabyte.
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
	z, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(z, maxGenesis))
}

// readPeers reads a list of peers, without the node itself, and whether it is among them.
func readPeers(path, ownID string) (peers []string, own bool, err error) {
	list, err := os.ReadFile(path)
	if err != nil {
		return nil, false, err
	}
	for peer := range strings.SplitSeq(string(list), ",") {
		if peer = strings.TrimSpace(peer); peer == "" {
			continue
		}
		id, addr, ok := strings.Cut(peer, "@")
		if _, _, err := net.SplitHostPort(addr); !ok || err != nil {
			return nil, false, fmt.Errorf("%q is not id@host:port", peer)
		}
		if id == ownID {
			own = true
			continue
		}
		peers = append(peers, peer)
	}
	return peers, own, nil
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

// awaitPeers waits until the peers' names resolve: CometBFT looks them up only once, at its
// start. One of the first nodes goes on without any, since someone must be first; any other
// has nothing to start from then.
func (c Config) awaitPeers(ctx context.Context, to chain, log *slog.Logger) error {
	var last error
	var since time.Time
	some := 0
	hosts := hostsOf(to.peers)
	err := retry.Do(ctx, retry.WithMaxDuration(c.Wait, retry.NewConstant(pollEvery)), func(ctx context.Context) error {
		some, last = resolve(ctx, hosts)
		if some > 0 && since.IsZero() {
			since = time.Now()
		}
		if last == nil || some > 0 && time.Since(since) >= c.Settle {
			return nil
		}
		return retry.RetryableError(errUnresolved)
	})
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("wait for peers: %w", context.Cause(ctx))
	case last == nil:
		return nil
	case err == nil || to.inGenesis:
		log.Warn("starting without the peers whose names do not resolve", "resolved", some, "of", len(hosts), "error", last)
		return nil
	}
	return fault.New(fault.Transient, "cannot resolve any of the peers %s: %w", strings.Join(hosts, ", "), last).
		Hint("check that the peers' pods exist: %s", remedy.Kubectl("get pods"))
}

// resolve counts the hosts whose names resolve, and returns the last error of the others.
func resolve(ctx context.Context, hosts []string) (some int, last error) {
	for _, host := range hosts {
		lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
		_, err := net.DefaultResolver.LookupHost(lookup, host)
		cancel()
		if err != nil {
			last = fmt.Errorf("resolve %s: %w", host, err)
			continue
		}
		some++
	}
	return some, last
}

// joined returns those of the later nodes that are there now. A pod that was restarted has
// another address: one that nobody knows by its name would be left alone once all others
// have restarted.
func joined(ctx context.Context, later []string) (peers []string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout) // for all of them: there may be many
	defer cancel()
	for _, peer := range later {
		if some, _ := resolve(ctx, hostsOf([]string{peer})); some > 0 {
			peers = append(peers, peer)
		}
	}
	return peers
}
