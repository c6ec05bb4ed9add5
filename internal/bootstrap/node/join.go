package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Join is how a node comes to a chain that exists. Without a ChainID the network is a new one,
// and its ConfigMap has the genesis.
type Join struct {
	ChainID string
	// Genesis is where the file is loaded from, and SHA256 what it must have, in hex.
	Genesis, SHA256 string
	// Snapshot is where another node's data is loaded from, in place of state sync.
	Snapshot string
	// SnapshotSHA256 is that archive's digest in lowercase hex; optional.
	SnapshotSHA256 string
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
	f.Func("snapshot-sha256", "run: expected SHA-256 of that archive, in hex", func(text string) (err error) {
		j.SnapshotSHA256, err = nodeapi.ParseDigest(text)
		return err
	})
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

// findChain returns the network's public side: of a new one from its ConfigMap, of one that
// exists from its genesis and its nodes.
func (c Config) findChain(ctx context.Context, ownID string) (to chain, err error) {
	if c.Join.ChainID == "" {
		return readChain(c.Genesis, ownID)
	}
	if c.Join.Genesis == "" || c.Join.SHA256 == "" || c.Join.RPC == nil {
		return chain{}, fault.New(fault.Config, "--join also requires --genesis-url, --genesis-sha256 and --rpc").
			Hint("generate a manifest with all of these flags: %s", remedy.NewNode())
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
	return to, nil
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

// makeDefaults has the program write its default files, and adds the settings of a state sync.
// Some programs load their live network's genesis when they see its id, so they get another one.
func (c Config) makeDefaults(ctx context.Context, program, chainID string, restoring *stateSync) error {
	initID, more := chainID, map[string]map[string]any{}
	if c.Join.ChainID != "" {
		initID, more["client.toml"] = chainID+"0", map[string]any{"chain-id": chainID}
	}
	if restoring != nil {
		more["config.toml"] = restoring.settings
	}
	if restoring != nil && c.Join.ChainID == "" {
		// IAVL before 1.2.6 can build its fast node index before the import has reached the disk. Keys are then
		// missing, and the node panics or computes a wrong app hash. The next start builds the index instead, which
		// would take too long on a live network.
		more["app.toml"] = map[string]any{"iavl-disable-fastnode": true}
	}
	if err := makeFiles(ctx, program, c.Init, c.Name, initID, c.defaultsDir()); err != nil {
		return err
	}
	for name, settings := range more {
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
		if err := atomicfile.Write(path, text); err != nil {
			return err
		}
	}
	return nil
}
