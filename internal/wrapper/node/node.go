package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// This file has the start sequence of rollcall-node: load the keys, check the volume, get chain data, write the
// configuration, and run the chain binary as a child process.

// The ports of a node.
const (
	P2PPort     = 26656
	RPCPort     = 26657
	SignerPort  = 26659 // open only if a remote signer has the key
	MetricsPort = 26660
	ReadyPort   = nodeapi.Port // rollcall-node's HTTP port, for the readiness probe and for requests from other nodes
)

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// Config holds the paths, addresses and options of rollcall-node.
type Config struct {
	// Name is the pod's name. IP is the address at which other nodes reach the pod.
	Name, IP string
	// ListenAddress is the address that the chain node listens on.
	ListenAddress string
	// Home is the node's home directory, on its volume. MemoryDir is an in-memory directory for keys and temporary
	// files.
	Home, MemoryDir string
	// SecretsDir is the directory with the node key and the consensus key. With a remote signer, it has only the
	// public part of the consensus key.
	SecretsDir string
	// GenesisDir is the directory where ConfigMap chain-genesis is mounted.
	GenesisDir string
	// SettingsDir is the directory where ConfigMap chain-settings is mounted, with the user's config.toml and app.toml.
	SettingsDir string
	// Join specifies how to join an existing chain. It is empty for a new chain.
	Join Join
	// BinaryName is the name or path of the chain binary, such as gaiad.
	BinaryName string
	// InitArgs are the arguments that make the binary write its default files. StartArgs are the arguments that run the
	// node.
	InitArgs, StartArgs []string
	// ReadyAddress is the address that /readyz is served at.
	ReadyAddress string
	// PeerTimeout limits the wait for the first peer's DNS name to resolve. It also limits the wait for a peer that can
	// confirm that no other process signs with this node's key.
	PeerTimeout time.Duration
	// DNSSettleTime limits the wait for the other peers' DNS names after the first name has resolved.
	DNSSettleTime time.Duration
	// SkipDoubleSignGuard starts the node without asking peers whether its key signs elsewhere.
	SkipDoubleSignGuard bool
	// RouteClients serves the ports that a Service for clients targets.
	RouteClients bool
	// HaltHeight is the halt-height for an upgrade without a governance proposal, or 0.
	HaltHeight int64
}

// Run prepares the volume, runs the chain binary until it exits, and returns the binary's exit code. It returns an
// error if the binary was not started, or has failed with changed settings (exit code nodeapi.ExitCodeBadSettings).
func Run(ctx context.Context, c Config, log *slog.Logger) (code int, err error) {
	var outdated *outdatedDataError
	for {
		replacedData := outdated != nil
		code, err = c.runOnce(ctx, outdated, log)
		outdated = nil
		var abandoned *abandonedSyncError
		switch {
		case errors.As(err, &abandoned):
			if err := c.recordFailedSync(abandoned, log); err != nil {
				return 0, err
			}
		case errors.Is(err, errVolumeFilling):
			log.Info("restarting the chain binary", "reason", err.Error())
		// Data that is too old to catch up is replaced only after the binary has failed on it. For example, data from before a chain
		// upgrade is still usable if the pod has the binary from before that upgrade.
		case !replacedData && errors.As(err, &outdated):
			log.Warn("setting the chain data aside for a state sync", "reason", outdated.Error())
		default:
			return code, err
		}
	}
}

// runOnce makes one attempt to run the node. outdated is not nil if the previous attempt has failed on outdated chain
// data.
func (c Config) runOnce(ctx context.Context, outdated *outdatedDataError, log *slog.Logger) (code int, err error) {
	binary, err := findBinary(c.BinaryName)
	if err != nil {
		return 0, err
	}
	nodeKeys, err := loadKeys(c.SecretsDir, c.Name)
	if err != nil {
		return 0, err
	}
	minState, err := readMinSigningState(c.SecretsDir)
	if err != nil {
		return 0, err
	}
	info, err := c.loadChainInfo(ctx, nodeKeys.nodeID)
	if err != nil {
		return 0, err
	}
	volume, err := resync.Open(c.Home, log)
	if err != nil {
		return 0, err
	}
	request := c.readResyncRequest(log)
	keyState, err := c.checkVolumeForResync(request, volume, info.genesisSHA256)
	if err != nil {
		return 0, err
	}
	laterPeers := append(addedPeers(c.SettingsDir, nodeKeys.nodeID, log), info.laterPeers...)
	peers := slices.Concat(info.initialPeers, resolvablePeers(ctx, laterPeers))
	local := localNode{
		name:           c.Name,
		address:        nodeKeys.address,
		chainID:        info.id,
		inGenesis:      info.inGenesis,
		peerHosts:      hostsOf(peers),
		initialHeight:  info.initialHeight,
		retainedBlocks: c.retainedBlocks(),
	}
	if info.publicRPC != nil {
		local.peerHosts = info.publicRPC
	}
	if !nodeKeys.usesRemoteSigner() {
		if err := c.checkKeyOwnership(ctx, &local, keyState, minState); err != nil {
			return 0, err
		}
	}
	if keyState.stateLost { // treat the volume as new, so that any recent vote by the key prevents the start
		local.lastSignedHeight, local.inGenesis = 0, false
	}
	supplier := dataSupplier{config: c, binary: binary, volume: volume, local: local, log: log}
	pendingSync, err := supplier.ensureData(ctx, request, outdated)
	if err != nil {
		return 0, err
	}
	// A resync request (a request to replace the chain data) can carry a height up to which the key must not sign. That height is
	// applied later, from local.resyncRequest. If the request has failed, the height is needed only if the volume has no signing state
	// (priv_validator_state.json) to rely on.
	if result, _ := volume.Result(request.ID); result.Phase != nodeapi.ResyncFailed || local.lastSignedHeight == 0 {
		local.resyncRequest = request
	}
	if err := c.writeDefaultConfig(ctx, binary, info.id, pendingSync); err != nil {
		return 0, err
	}
	settings, err := c.chooseSettings(log)
	if err != nil {
		return 0, err
	}
	if err := c.writeConfigFiles(settings.activeFiles(), peers, nodeKeys.usesRemoteSigner()); err != nil {
		if fault.HasCode(err, fault.Config) {
			err = cmp.Or(settings.recordFailure(err.Error()), err)
		}
		return 0, err
	}
	unknownWarnings := c.warnOfUnknownSettings(settings.activeFiles(), log)
	if err := atomicfile.Write(filepath.Join(c.Home, "config", "genesis.json"), info.genesis); err != nil {
		return 0, err
	}
	if err := nodeKeys.copyTo(c.keysDir()); err != nil {
		return 0, err
	}
	info.initialPeers = c.choosePeers(settings.activeFiles(), info.initialPeers)
	if err := c.awaitPeers(ctx, info, log); err != nil {
		return 0, err
	}
	claim := volumeIdentity{ConsensusAddress: nodeKeys.address, GenesisSHA256: info.genesisSHA256}
	if err := c.checkAndClaimVolume(ctx, local, claim, minState, log); err != nil {
		return 0, err
	}
	growth := c.limitGrowth(pendingSync != nil, log)
	log.Info(nodeapi.PreparedMessage, // Rollcall parses this line: see nodeapi.Prepared
		"validator", c.Name,
		"chain", info.id,
		"address", nodeKeys.address,
		"remoteSigner", nodeKeys.usesRemoteSigner(),
		"inGenesis", info.inGenesis,
		"hasSigned", keyState.lastSignedHeight > 0 && (nodeKeys.usesRemoteSigner() || local.lastSignedHeight > 0),
		"peers", len(peers),
		"previousSettings", settings.usesLastGood,
		"resync", request.ID,
		"snapshotInterval", c.configuredSnapshotInterval(),
		"haltHeight", c.HaltHeight,
		"joined", c.Join.ChainID != "",
		"reverts", true, // this version of rollcall-node can roll back a resync whose new data does not work
		"unknownSettings", unknownWarnings,
		"failedSync", c.reasonForReplay(pendingSync),
		"setAsideHeight", pendingSync.setAsideHeight())
	if ctx.Err() != nil { // a termination signal has arrived during the preparation
		return 0, fmt.Errorf("start %s: %w", c.BinaryName, context.Cause(ctx))
	}
	m := &monitor{
		rpc:              rpcEndpointOf(c.ListenAddress),
		local:            local,
		usesRemoteSigner: nodeKeys.usesRemoteSigner(),
		settings:         settings,
		stateSync:        pendingSync,
		growth:           growth,
		log:              log,
		progress:         progress{startedAt: time.Now(), previousStartupTime: settings.lastGood.StartupTime},
		verification:     &verification{volume: volume, requestID: request.ID, stallTimeout: 2 * c.PeerTimeout},
	}
	m.dataUnverified.Store(volume.CanRollBack())
	m.syncing.Store(pendingSync != nil)
	return c.runChainBinary(ctx, binary, m)
}

// runChainBinary runs the chain binary together with the monitor. It returns the binary's exit code, or an error that
// explains its failure.
func (c Config) runChainBinary(ctx context.Context, binary string, m *monitor) (int, error) {
	if m.stateSync != nil && m.stateSync.optional != nil {
		if err := m.stateSync.optional.begin(); err != nil {
			return 0, err
		}
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx)) // supervise forwards signals to the chain binary
	defer stop()
	var background sync.WaitGroup
	background.Go(func() { serveHTTP(runCtx, c.ReadyAddress, m) })
	background.Go(func() { m.watchStartup(runCtx) })
	background.Go(func() { m.reportStartupActivity(runCtx) })
	background.Go(func() { m.run(runCtx, stop) })
	if c.RouteClients {
		background.Go(func() { c.routeClients(runCtx, m.local, m.log) })
	}
	report := keyReport{log: m.log, usesRemoteSigner: m.usesRemoteSigner, loggedAt: time.Now()}
	exit, err := supervise(runCtx, binary, append(c.StartArgs, "--home", c.Home), &m.output, report)
	stop()
	background.Wait()
	if err != nil {
		return 0, err
	}
	m.recordPlannedHalt(m.output.symptoms())
	if errors.Is(m.failure, errMissingCode) {
		if err := c.rejectSyncedData(); err != nil {
			return 0, err
		}
	}
	if abandoned := m.optionalSyncFailure(ctx, exit); abandoned != nil {
		return 0, abandoned
	}
	if err := m.rollBackFailedResync(ctx, exit); err != nil {
		return 0, err
	}
	if m.failure != nil && ctx.Err() == nil {
		return 0, m.failure
	}
	if outdated := m.checkDataOutdatedAfterExit(ctx, exit); outdated != nil {
		return 0, outdated
	}
	if cause := m.settingsFailure(exit); cause != "" && ctx.Err() == nil {
		if err := m.settings.recordFailure(cause); err != nil {
			return 0, err
		}
	}
	if exit.code != 0 {
		// Kubernetes uses the end of the log as the termination message. The cause is repeated here, because a stack
		// trace or a usage text may have followed it.
		fmt.Fprintln(os.Stderr, "rollcall-node:", exit)
	}
	return exit.code, nil
}

func (c Config) keysDir() string { return filepath.Join(c.MemoryDir, "keys") }

// publicKeyEntry is the Secret's entry with the public consensus key. It replaces the private key if a remote signer
// holds that key.
const publicKeyEntry = "pub_validator_key.json"

// keyFiles holds a node's validated key files, and the identifiers that derive from them.
type keyFiles struct {
	address string // consensus address; empty if a remote signer holds the key
	nodeID  string
	files   map[string][]byte
}

func (k keyFiles) usesRemoteSigner() bool { return k.address == "" }

// loadKeys reads the node's keys out of its Secret. Its errors never quote a key.
func loadKeys(dir, name string) (keyFiles, error) {
	loaded := keyFiles{files: map[string][]byte{}}
	for _, file := range []string{genesis.ConsensusEntry, genesis.NodeEntry} {
		raw, err := os.ReadFile(filepath.Join(dir, file))
		if errors.Is(err, os.ErrNotExist) {
			if _, err := os.Stat(filepath.Join(dir, publicKeyEntry)); err == nil && file == genesis.ConsensusEntry {
				continue
			}
			return keyFiles{}, fault.New(fault.Config, "no key for %s: %s has no %s", name, dir, file).
				Because("either the pod does not mount the validator's Secret, or that Secret or its entry is missing").
				WithAdvice("replace no key before you know which; find out with: %s", remedy.Doctor())
		}
		if err != nil {
			return keyFiles{}, fmt.Errorf("read key of %s: %w", name, err)
		}
		loaded.files[file] = raw
	}
	var err error
	if raw, hasPrivateKey := loaded.files[genesis.ConsensusEntry]; hasPrivateKey {
		var public ed25519.PublicKey
		public, err = keys.ParseConsensus(raw)
		loaded.address = keys.Address(public)
	}
	if err == nil {
		loaded.nodeID, err = genesis.NodeID(loaded.files[genesis.NodeEntry])
	}
	if err != nil {
		return keyFiles{}, fault.New(fault.Config, "invalid key for %s in Secret %s-keys: %w", name, name, err)
	}
	return loaded, nil
}

// copyTo replaces the content of a directory with the key files. The chain binary must not read the mounted Secret
// directly: the kubelet empties that directory under a running container when another Secret of the same projected
// volume changes. With a remote signer, the binary generates an unused consensus key in dir.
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

// parseGenesisHeader reads the chain's ID and first height out of a genesis.
func parseGenesisHeader(text []byte) (id string, initialHeight int64, err error) {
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
