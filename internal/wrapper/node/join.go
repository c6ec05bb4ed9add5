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

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// Join specifies how a node joins an existing chain. If ChainID is empty, the node belongs to a new chain, whose
// genesis is in ConfigMap chain-genesis.
type Join struct {
	ChainID string
	// GenesisURL is the URL of genesis.json, and GenesisSHA256 is the file's expected digest in hex.
	GenesisURL, GenesisSHA256 string
	// SnapshotURL is the URL of an archive of another node's data. If it is empty, the node uses state sync.
	SnapshotURL string
	// SnapshotSHA256 is that archive's digest in lowercase hex; optional.
	SnapshotSHA256 string
	// RPC lists nodes of the chain. They provide a trusted block for state sync and the addresses of peers. They also provide the
	// recent votes, which show whether another process signs with this node's key.
	RPC []chains.Endpoint
}

// RegisterFlags registers the command-line flags that set the fields of j.
func (j *Join) RegisterFlags(flags *flag.FlagSet) {
	flags.StringVar(&j.ChainID, "join", "", "run: ID of an existing chain to join; the ConfigMap then has no genesis")
	flags.Func("genesis-url", "run: URL of that chain's genesis.json, which is downloaded once", credentialURLParser(&j.GenesisURL))
	flags.StringVar(&j.GenesisSHA256, "genesis-sha256", "", "run: expected SHA-256 of the genesis file, in hex")
	flags.Func("snapshot", "run: URL of an archive of another node's data directory, "+
		"to fill an empty volume; without it, the node uses state sync", credentialURLParser(&j.SnapshotURL))
	flags.Func("snapshot-sha256", "run: expected SHA-256 of that archive, in hex", func(text string) (err error) {
		j.SnapshotSHA256, err = nodeapi.ParseDigest(text)
		return err
	})
	flags.Func("rpc", "run: comma-separated RPC addresses of at least two nodes of that chain", func(list string) (err error) {
		list, err = chains.FillCredentials(list)
		if err == nil {
			j.RPC, err = join.ParseEndpoints(list)
		}
		return err
	})
}

// credentialURLParser returns a flag parser for a URL that may refer to environment variables. Such references keep
// credentials out of the pod's arguments.
func credentialURLParser(target *string) func(string) error {
	return func(address string) (err error) {
		*target, err = chains.FillCredentials(address)
		return err
	}
}

// loadChainInfo returns the chain's genesis and peers. For a new chain it reads them from ConfigMap chain-genesis. For
// an existing chain it downloads the genesis, and asks the RPC nodes for peers.
func (c Config) loadChainInfo(ctx context.Context, ownNodeID string) (info chainInfo, err error) {
	if c.Join.ChainID == "" {
		return readChainInfo(c.GenesisDir, ownNodeID)
	}
	if c.Join.GenesisURL == "" || c.Join.GenesisSHA256 == "" || c.Join.RPC == nil {
		return chainInfo{}, fault.New(fault.Config, "--join also requires --genesis-url, --genesis-sha256 and --rpc").
			WithAdvice("generate a manifest with all of these flags: %s", remedy.NewNode())
	}
	if err := info.readPeerLists(c.GenesisDir, ownNodeID); err != nil {
		return chainInfo{}, err
	}
	if info.genesis, err = c.Join.loadGenesis(ctx, c.Home); err != nil {
		return chainInfo{}, err
	}
	info.id, info.genesisSHA256 = c.Join.ChainID, c.Join.GenesisSHA256
	for _, endpoint := range c.Join.RPC {
		info.publicRPC = append(info.publicRPC, string(endpoint))
	}
	nodes := join.RPCNodes{ChainID: info.id, Endpoints: c.Join.RPC, Client: comet.New()}
	for _, p := range nodes.Peers(ctx) { // after a restart, the list may include this node
		if !strings.HasPrefix(p, ownNodeID+"@") {
			info.initialPeers = append(info.initialPeers, p)
		}
	}
	return info, nil
}

// loadGenesis returns the chain's genesis. It downloads the file unless the volume has a copy with the right digest.
func (j Join) loadGenesis(ctx context.Context, home string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(home, "config", "genesis.json"))
	if err == nil && join.Digest(text) == j.GenesisSHA256 {
		return text, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the volume's genesis: %w", err)
	}
	if text, err = join.DownloadGenesis(ctx, j.GenesisURL, j.ChainID); err != nil {
		return nil, err
	}
	return text, join.CheckDigest(text, j.GenesisSHA256)
}

// writeDefaultConfig runs the chain binary to generate its default configuration files. It adds the settings for a state
// sync, if sync is not nil.
func (c Config) writeDefaultConfig(ctx context.Context, binary, chainID string, sync *stateSync) error {
	initID := chainID
	overrides := map[string]map[string]any{} // by file name
	if c.Join.ChainID != "" {
		// Some binaries load their public network's genesis if init gets that network's chain ID. A slightly different
		// ID prevents that, and client.toml gets the real ID afterwards.
		initID = chainID + "0"
		overrides["client.toml"] = map[string]any{"chain-id": chainID}
	}
	if sync != nil {
		overrides["config.toml"] = sync.settings
	}
	if sync != nil && c.Join.ChainID == "" {
		// IAVL before 1.2.6 can build its fast node index before a state sync's import has reached the disk. Keys are
		// then missing, and the node panics or computes a wrong app hash. So the index is disabled for this start, and
		// the next start builds it. A node that joins an existing chain does not use this workaround, because building
		// the index for a large state takes too long.
		overrides["app.toml"] = map[string]any{"iavl-disable-fastnode": true}
	}
	if err := runInit(ctx, binary, c.InitArgs, c.Name, initID, c.defaultsDir()); err != nil {
		return err
	}
	for name, settings := range overrides {
		path := filepath.Join(c.defaultsDir(), "config", name)
		merged, err := readSettings(path, "the default file "+name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		mergeSettings(merged, settings)
		text, err := toml.Marshal(merged)
		if err != nil {
			return fmt.Errorf("encode %s: %w", name, err)
		}
		if err := atomicfile.Write(path, text); err != nil {
			return err
		}
	}
	return nil
}
