package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The ports of a node.
const (
	P2PPort     = 26656
	RPCPort     = 26657
	SignerPort  = 26659 // open only where a remote signer has the key
	MetricsPort = 26660
	ReadyPort   = nodeapi.Port // rollcall-node's own, where siblings ask for snapshots
)

// Config is where everything is, and how the node is to run.
type Config struct {
	// Name is the pod's, and IP the address that other nodes reach it at.
	Name, IP string
	// Listen is the address that the node's ports are opened at.
	Listen string
	// Home is the node's home on its volume, Memory a folder in memory for the rest.
	Home, Memory string
	// Secrets holds this node's two keys (or, where a remote signer has the one for blocks, its
	// public half), Genesis what the network's ConfigMap has, Settings config.toml and app.toml
	// as far as people set them.
	Secrets, Genesis, Settings string
	// Join says how to come to a chain that exists; empty for a new one.
	Join Join
	// Program and Start are the daemon and its arguments; Init are those by which it writes
	// its default files.
	Program     string
	Init, Start []string
	// Ready is the address that /readyz is served at.
	Ready string
	// Wait bounds the waits for the first peer's name and for a peer that tells who signs.
	// Settle is how long names are waited for that don't resolve yet once another one does.
	Wait, Settle time.Duration
	// Unguarded starts the node without asking peers whether its key signs elsewhere.
	Unguarded bool
	// HaltHeight, unless 0, is the halt-height of an upgrade without a vote.
	HaltHeight int64
}

// Run prepares the volume and runs the program until it ends. It returns its exit code, or an
// error if it wasn't started or has failed with changed settings (BadSettings).
func Run(ctx context.Context, c Config, log *slog.Logger) (code int, err error) {
	code, err = c.start(ctx, nil, log)
	if abandoned := (*replayError)(nil); errors.As(err, &abandoned) {
		log.Warn("the state sync has failed: replaying the blocks instead", "reason", abandoned.Error())
		code, err = c.start(ctx, nil, log)
	}
	// Only a failure shows that the binary is too new for old data: an old binary can still catch up
	// to the upgrade.
	if old := (*outdatedError)(nil); errors.As(err, &old) {
		log.Warn("setting the chain data aside for a state sync", "reason", old.Error())
		return c.start(ctx, old, log)
	}
	return code, err
}

// start is one attempt of Run. old is why the previous attempt has failed.
func (c Config) start(ctx context.Context, old *outdatedError, log *slog.Logger) (code int, err error) {
	program, err := findProgram(c.Program)
	if err != nil {
		return 0, err
	}
	own, err := loadKeys(c.Secrets, c.Name)
	if err != nil {
		return 0, err
	}
	floor, err := readFloor(c.Secrets)
	if err != nil {
		return 0, err
	}
	chain, err := c.findChain(ctx, own.nodeID)
	if err != nil {
		return 0, err
	}
	data, err := resync.Open(c.Home, log)
	if err != nil {
		return 0, err
	}
	request := c.readRequest(log)
	volume, err := c.checkVolumeFor(request, data, chain.digest)
	if err != nil {
		return 0, err
	}
	peers := slices.Concat(chain.peers, joined(ctx, append(addedPeers(c.Settings, own.nodeID, log), chain.later...)))
	s := subject{name: c.Name, address: own.address, chainID: chain.id, inGenesis: chain.inGenesis, hosts: hostsOf(peers), initialHeight: chain.initialHeight}
	if chain.witnesses != nil {
		s.hosts = chain.witnesses
	}
	if !own.remote() {
		if err := c.admit(ctx, &s, volume, floor); err != nil {
			return 0, err
		}
	}
	if volume.stateLost { // the guard must find the key silent, as for a new volume
		s.lastSigned, s.inGenesis = 0, false
	}
	restoring, err := supplier{c: c, program: program, volume: data, peers: s, log: log}.supply(ctx, request, old)
	if err != nil {
		return 0, err
	}
	if end, _ := data.Result(request.ID); end.Phase != nodeapi.Refused || s.lastSigned == 0 {
		s.request = request
	}
	if err := c.makeDefaults(ctx, program, chain.id, restoring); err != nil {
		return 0, err
	}
	settings, err := c.chooseSettings(log)
	if err != nil {
		return 0, err
	}
	if err := c.configure(settings.files(), peers, own.remote()); err != nil {
		if fault.Is(err, fault.Config) {
			err = cmp.Or(settings.fail(err.Error()), err)
		}
		return 0, err
	}
	unknown := c.warnOfUnknown(settings.files(), log)
	if err := atomicfile.Write(filepath.Join(c.Home, "config", "genesis.json"), chain.genesis); err != nil {
		return 0, err
	}
	if err := own.copyTo(c.keysDir()); err != nil {
		return 0, err
	}
	chain.peers = c.choosePeers(settings.files(), chain.peers)
	if err := c.awaitPeers(ctx, chain, log); err != nil {
		return 0, err
	}
	if err := c.takeVolume(ctx, s, identity{ConsensusAddress: own.address, GenesisSHA256: chain.digest}, floor, log); err != nil {
		return 0, err
	}
	log.Info(nodeapi.PreparedMessage, "validator", c.Name, "chain", chain.id, "address", own.address, "remoteSigner", own.remote(), "inGenesis", chain.inGenesis,
		"hasSigned", volume.lastSigned > 0 && (own.remote() || s.lastSigned > 0), "peers", len(peers), "previousSettings", settings.fallback,
		"resync", request.ID, "snapshotInterval", c.configuredInterval(), "haltHeight", c.HaltHeight, "joined", c.Join.ChainID != "", "reverts", true, "unknownSettings", unknown,
		"setAsideHeight", restoring.setAsideHeight())
	if ctx.Err() != nil { // told to end meanwhile
		return 0, fmt.Errorf("start %s: %w", c.Program, context.Cause(ctx))
	}
	m := &monitor{
		rpc: chains.Endpoint(fmt.Sprintf("http://%s:%d", c.Listen, RPCPort)), peers: s, remote: own.remote(), trial: settings, restoring: restoring, log: log,
		progress:  progress{started: time.Now(), usualStartup: settings.working.Startup},
		verifying: &verification{volume: data, id: request.ID, patience: 2 * c.Wait},
	}
	m.unverified.Store(data.Revertible())
	return c.runDaemon(ctx, program, m)
}

// runDaemon runs the daemon under the monitor, and reports why it has failed.
func (c Config) runDaemon(ctx context.Context, program string, m *monitor) (int, error) {
	if m.restoring != nil && m.restoring.optional != nil {
		if err := m.restoring.optional.begin(); err != nil {
			return 0, err
		}
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx)) // the daemon gets the signal itself
	defer stop()
	var background sync.WaitGroup
	background.Go(func() { serveReady(running, c.Ready, m) })
	background.Go(func() { m.watchStart(running) })
	background.Go(func() { m.reportWork(running) })
	background.Go(func() { m.run(running, stop) })
	e, err := supervise(running, program, append(c.Start, "--home", c.Home), &m.output, keyReport{log: m.log, remote: m.remote, at: time.Now()})
	stop()
	background.Wait()
	if err != nil {
		return 0, err
	}
	m.noteHalt(m.output.symptoms())
	if abandoned := m.abandonedSync(ctx, e); abandoned != nil {
		return 0, abandoned
	}
	if err := m.revert(ctx, e); err != nil {
		return 0, err
	}
	if m.failure != nil && ctx.Err() == nil {
		return 0, m.failure
	}
	if old := m.outdatedAfter(ctx, e); old != nil {
		return 0, old
	}
	if cause := m.verdict(e); cause != "" && ctx.Err() == nil {
		if err := m.trial.fail(cause); err != nil {
			return 0, err
		}
	}
	if e.code != 0 {
		// A stack trace or a usage text may have pushed the cause out of the termination message.
		fmt.Fprintln(os.Stderr, "rollcall-node:", e)
	}
	return e.code, nil
}

func (c Config) keysDir() string { return filepath.Join(c.Memory, "keys") }

// publicEntry is in a Secret in place of the consensus key that a remote signer has.
const publicEntry = "pub_validator_key.json"

// keyFiles are a node's key files, checked, and their public side.
type keyFiles struct {
	address string // empty where a remote signer has the key
	nodeID  string
	files   map[string][]byte
}

func (k keyFiles) remote() bool { return k.address == "" }

// loadKeys reads the node's keys out of its Secret. Errors never quote them.
func loadKeys(dir, name string) (keyFiles, error) {
	k := keyFiles{files: map[string][]byte{}}
	for _, file := range []string{genesis.ConsensusEntry, genesis.NodeEntry} {
		raw, err := os.ReadFile(filepath.Join(dir, file))
		if errors.Is(err, os.ErrNotExist) {
			if _, err := os.Stat(filepath.Join(dir, publicEntry)); err == nil && file == genesis.ConsensusEntry {
				continue
			}
			return keyFiles{}, fault.New(fault.Config, "no key for %s: %s has no %s", name, dir, file).
				Because("either the pod does not mount the validator's Secret, or that Secret or its entry is missing").
				Hint("replace no key before you know which; find out with: %s", remedy.Doctor())
		}
		if err != nil {
			return keyFiles{}, fmt.Errorf("read key of %s: %w", name, err)
		}
		k.files[file] = raw
	}
	var err error
	if raw, here := k.files[genesis.ConsensusEntry]; here {
		var public ed25519.PublicKey
		public, err = keys.ParseConsensus(raw)
		k.address = keys.Address(public)
	}
	if err == nil {
		k.nodeID, err = genesis.NodeID(k.files[genesis.NodeEntry])
	}
	if err != nil {
		return keyFiles{}, fault.New(fault.Config, "invalid key for %s in Secret %s-keys: %w", name, name, err)
	}
	return k, nil
}

// copyTo puts the key files into a folder, and nothing else. The program doesn't read the
// Secret's own one: when another Secret of the same volume changes, the kubelet empties it
// under a running container. A program whose key a remote signer has makes up one of its own.
func (k keyFiles) copyTo(dir string) error {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return fmt.Errorf("copy keys to memory: %w", err)
	}
	for name, content := range k.files {
		if err := atomicfile.Write(filepath.Join(dir, name), content); err != nil {
			return fmt.Errorf("copy keys to memory: %w", err)
		}
	}
	return nil
}

// readHeader reads the chain's ID and first height out of a genesis.
func readHeader(text []byte) (id string, initialHeight int64, err error) {
	var doc struct {
		ChainID       string          `json:"chain_id"`
		InitialHeight json.RawMessage `json:"initial_height"` // a number or a string
	}
	if err := json.Unmarshal(text, &doc); err != nil || strings.TrimSpace(doc.ChainID) == "" {
		return "", 0, fault.New(fault.Config, "ConfigMap chain-genesis: genesis.json has no chain_id")
	}
	initialHeight, _ = strconv.ParseInt(strings.Trim(string(doc.InitialHeight), `"`), 10, 64)
	return doc.ChainID, initialHeight, nil
}
