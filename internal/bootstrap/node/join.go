package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Join is how a node comes to a chain that exists. Without a ChainID the network is a new one,
// and its ConfigMap has the genesis.
type Join struct {
	ChainID string
	// Genesis is where the file is loaded from, and SHA256 what it must have, in hex.
	Genesis, SHA256 string
	// Snapshot is where another node's data is loaded from, in place of state sync.
	Snapshot string
	// RPC are nodes of the chain that tell a block to trust, peers, and whether a key is in use.
	RPC []chains.Endpoint
}

// Flags adds those that say it.
func (j *Join) Flags(f *flag.FlagSet) {
	f.StringVar(&j.ChainID, "join", "", "run: ID of an existing chain to join; the ConfigMap then has no genesis")
	f.Func("genesis-url", "run: URL of that chain's genesis.json, which is downloaded once", withCredentials(&j.Genesis))
	f.StringVar(&j.SHA256, "genesis-sha256", "", "run: expected SHA-256 of the genesis file, in hex")
	f.Func("snapshot", "run: URL of an archive of another node's data directory, "+
		"to fill an empty volume; without it, the node uses state sync", withCredentials(&j.Snapshot))
	f.Func("rpc", "run: comma-separated RPC addresses of at least two nodes of that chain", func(list string) (err error) {
		if list, err = chains.FillCredentials(list); err == nil {
			j.RPC, err = join.Endpoints(list)
		}
		return err
	})
}

// withCredentials parses an address that may refer to variables, so that no argument holds a secret.
func withCredentials(into *string) func(string) error {
	return func(address string) (err error) {
		*into, err = chains.FillCredentials(address)
		return err
	}
}

// followed reports whether the volume's node has ever followed its chain: consensus begins
// its log only then. Such a node needs nobody's help to go on.
func followed(home string) bool {
	_, err := os.Stat(filepath.Join(home, "data", "cs.wal"))
	return err == nil
}

// findChain returns the network's public side: of a new one from its ConfigMap, of one that
// exists from its genesis and its nodes.
func (c Config) findChain(ctx context.Context, ownID string, log *slog.Logger) (to chain, err error) {
	if c.Join.ChainID == "" {
		return readChain(c.Genesis, ownID)
	}
	if c.Join.Genesis == "" || c.Join.SHA256 == "" || c.Join.RPC == nil {
		return chain{}, fault.New(fault.Config, "--join also requires --genesis-url, --genesis-sha256 and --rpc").
			Hint("generate a manifest with all of these flags: kubectl rollcall new node")
	}
	if err := to.readNodes(c.Genesis, ownID); err != nil {
		return chain{}, err
	}
	if to.genesis, err = c.Join.genesis(ctx, c.Home); err != nil {
		return chain{}, err
	}
	to.id, to.digest = c.Join.ChainID, c.Join.SHA256
	for _, e := range c.Join.RPC {
		to.witnesses = append(to.witnesses, string(e))
	}
	nodes := join.Nodes{ChainID: to.id, Endpoints: c.Join.RPC, Client: comet.New()}
	for _, p := range nodes.Peers(ctx) { // which may know this node from before
		if !strings.HasPrefix(p, ownID+"@") {
			to.peers = append(to.peers, p)
		}
	}
	if followed(c.Home) {
		return to, nil
	}
	if c.Join.Snapshot != "" {
		return to, c.Join.unpack(ctx, c.Home, log)
	}
	trusted, err := nodes.Trust(ctx)
	if err != nil {
		return chain{}, fmt.Errorf("find a trusted block: %w", err)
	}
	log.Info("joining by state sync", "trustedHeight", trusted.Height, "trustedHash", trusted.Hash)
	// Pieces of the state may be more than the folder in memory holds.
	pieces := filepath.Join(c.Home, "statesync")
	if err := errors.Join(os.RemoveAll(pieces), os.MkdirAll(pieces, 0o700)); err != nil {
		return chain{}, fmt.Errorf("create the state sync directory: %w", err)
	}
	to.sync = map[string]any{"statesync": map[string]any{
		"enable": true, "rpc_servers": strings.Join(to.witnesses, ","), "trust_height": trusted.Height, "trust_hash": trusted.Hash, "temp_dir": pieces,
	}}
	return to, nil
}

// unpack puts the snapshot onto a volume that has no data yet.
func (j Join) unpack(ctx context.Context, home string, log *slog.Logger) error {
	_, err := os.Stat(filepath.Join(home, "data"))
	if err == nil {
		log.Info("skipping the snapshot: the volume already has data")
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("check the volume for data: %w", err)
	}
	log.Info("downloading the snapshot")
	return join.Unpack(ctx, j.Snapshot, home)
}

// genesis returns the chain's, from the volume if it is there already.
func (j Join) genesis(ctx context.Context, home string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(home, "config", "genesis.json"))
	if err == nil && join.Digest(text) == j.SHA256 {
		return text, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the volume's genesis: %w", err)
	}
	if text, err = join.Genesis(ctx, j.Genesis, j.ChainID); err != nil {
		return nil, err
	}
	return text, join.Same(text, j.SHA256)
}

// makeDefaults has the program write its default files, and adds to them what brings a node to
// a chain that exists. Some programs load their live network's genesis when they see its id, so
// they get another one.
func (c Config) makeDefaults(ctx context.Context, program string, to chain) error {
	if c.Join.ChainID == "" {
		return makeFiles(ctx, program, c.Init, c.Name, to.id, c.defaultsDir())
	}
	if err := makeFiles(ctx, program, c.Init, c.Name, to.id+"0", c.defaultsDir()); err != nil {
		return err
	}
	for name, settings := range map[string]map[string]any{"config.toml": to.sync, "client.toml": {"chain-id": to.id}} {
		path := filepath.Join(c.defaultsDir(), "config", name)
		all, err := readSettings(path, "the default file "+name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		put(all, settings)
		text, err := toml.Marshal(all)
		if err != nil {
			return fmt.Errorf("encode %s: %w", name, err)
		}
		if err := writeFile(path, text); err != nil {
			return err
		}
	}
	return nil
}
