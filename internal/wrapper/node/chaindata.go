package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// This file makes sure that the volume has usable chain data before the chain binary starts. A resync request is an
// entry in a ConfigMap with which Rollcall tells this node to replace its data. The node reports the result in its log,
// where the Rollcall operation that made the request reads it.

// dataSupplier puts chain data on a volume before the chain binary starts, from an archive or by state sync.
type dataSupplier struct {
	config Config
	binary string // the chain binary's path
	volume *resync.Volume
	local  localNode
	log    *slog.Logger
}

// ensureData carries out a pending resync request. request.ID is empty if there is no request. Without a request, it fills an empty
// volume, or replaces data that is too old to catch up. outdated is not nil if the previous start has failed on such old data.
//
// The result is the state sync that the chain binary must perform, or nil if none is needed.
func (d dataSupplier) ensureData(ctx context.Context, request nodeapi.ResyncRequest, outdated *outdatedDataError) (*stateSync, error) {
	if err := d.volume.CancelOtherRequests(request.ID); err != nil {
		return nil, err
	}
	result, finished := d.volume.Result(request.ID)
	switch {
	case finished:
		d.volume.LogStatus(result)
	case request.ID == "": // no request; but an operation that has removed its request could still be waiting for the result
		d.volume.LogLastResult()
	case d.volume.HasUnverifiedData(): // an earlier start has installed the new data, and this start tests whether that data works
		return nil, nil
	default:
		sync, err := d.replaceData(ctx, request, "")
		if err == nil || ctx.Err() != nil {
			return sync, err
		}
		if err := d.volume.FailRequest(request.ID, err); err != nil {
			return nil, err
		}
	}
	sync, err := d.ensureDataWithoutRequest(ctx, request.ID != "", outdated)
	if sync != nil || err != nil || d.volume.HasUnverifiedData() {
		return sync, err
	}
	return nil, d.volume.KeepCurrentData()
}

// ensureDataWithoutRequest fills an empty volume or replaces outdated data. hasRequest is true if the ConfigMap still
// has a finished resync request. Rollcall could then be waiting for that request's result, so a node with usable data replays its
// missing blocks even if a state sync would be faster.
func (d dataSupplier) ensureDataWithoutRequest(ctx context.Context, hasRequest bool, outdated *outdatedDataError) (*stateSync, error) {
	switch {
	case outdated != nil: // only a request permits deleting data, so the outdated data is moved aside
		sync, err := d.replaceData(ctx, nodeapi.ResyncRequest{}, fmt.Sprint("height-", outdated.height))
		if err != nil {
			err = fmt.Errorf("%w, and state sync is impossible: %w", outdated, err)
		}
		return sync, err
	case d.volume.HasUnverifiedData():
		return nil, nil
	case d.volume.IsEmpty():
		return d.fillEmptyVolume(ctx)
	case hasRequest:
		return nil, nil
	}
	if sync := d.stateSyncInsteadOfReplay(ctx); sync != nil {
		return sync, nil
	}
	// A failed attempt to prepare a state sync may have moved the data aside. Canceling that state sync moves the data back.
	return nil, d.volume.CancelOtherRequests("")
}

// fillEmptyVolume gets chain data for an empty volume. Without an archive or a state sync, the node replays the chain from its
// genesis.
func (d dataSupplier) fillEmptyVolume(ctx context.Context) (*stateSync, error) {
	if d.config.Join.ChainID != "" {
		return d.replaceData(ctx, nodeapi.ResyncRequest{SnapshotURL: d.config.Join.SnapshotURL, SHA256: d.config.Join.SnapshotSHA256}, "")
	}
	siblings := d.awaitSiblings(ctx)
	if siblings.checkCatchUp(0) != nil { // an upgrade or pruning prevents a replay from the genesis
		sync, err := d.replaceData(ctx, nodeapi.ResyncRequest{}, "")
		if err == nil || ctx.Err() != nil {
			return sync, err
		}
		// A replay may still work, because some binaries can execute the blocks of all their earlier versions.
		d.log.Warn("state sync is impossible: replaying the chain from its genesis", "error", err)
		return nil, nil
	}
	if !d.allowsOptionalStateSync() {
		return nil, nil
	}
	return d.stateSyncIfFaster(ctx, siblings, 0), nil
}

// replaceData installs the request's archive, or prepares a state sync. If request is empty, the previous data is moved to
// a directory named backupName, or is deleted if backupName is empty.
func (d dataSupplier) replaceData(ctx context.Context, request nodeapi.ResyncRequest, backupName string) (*stateSync, error) {
	if request.SnapshotURL != "" {
		d.log.Info("downloading the snapshot")
		backends, err := d.configuredBackends(ctx)
		if err != nil {
			return nil, err
		}
		expected := resync.ExpectedChain{ID: d.local.chainID, RPCNodesAreOnlyPeers: d.config.Join.ChainID == "", Backends: backends}
		for _, host := range d.local.peerHosts {
			expected.RPCNodes = append(expected.RPCNodes, rpcEndpointOf(host))
		}
		return nil, d.volume.ReplaceFromArchive(ctx, request, expected)
	}
	trust, err := d.findTrustSource(ctx, request)
	if err != nil {
		return nil, err
	}
	chunkDir, err := d.volume.BeginStateSync(request, backupName) // the chunks may be too large for the in-memory directory
	if err != nil {
		return nil, err
	}
	return d.newStateSync(trust, chunkDir, request.ID), nil
}

// newStateSync returns a state sync that stores snapshot chunks in chunkDir. requestID is empty without a request.
func (d dataSupplier) newStateSync(source trustSource, chunkDir, requestID string) *stateSync {
	d.log.Info("joining by state sync", "trustedHeight", source.trustedBlock.Height, "trustedHash", source.trustedBlock.Hash)
	settings := map[string]any{
		"enable":       true,
		"rpc_servers":  strings.Join(source.rpcServers, ","),
		"trust_height": source.trustedBlock.Height,
		"trust_hash":   source.trustedBlock.Hash,
		"temp_dir":     chunkDir,
	}
	config := map[string]any{"statesync": settings}
	if d.config.Join.ChainID == "" {
		settings["discovery_time"] = "5s" // CometBFT's minimum; nodes in the same cluster respond immediately
		// The blocks that are committed during the discovery arrive by consensus gossip, which takes several
		// round trips for each block. A short flush timeout makes those round trips faster.
		config["p2p"] = map[string]any{"flush_throttle_timeout": "10ms"}
	}
	return &stateSync{volume: d.volume, requestID: requestID, settings: config, siblingHosts: source.siblingHosts, searchTimeout: 2 * d.config.PeerTimeout}
}

// configuredBackends returns the database backends that the node's settings specify. It returns the zero value, which means unknown, if
// a flag or an environment variable could override the settings.
func (d dataSupplier) configuredBackends(ctx context.Context) (join.Backends, error) {
	if d.config.mayOverrideBackend() {
		return join.Backends{}, nil
	}
	if err := d.config.writeDefaultConfig(ctx, d.binary, d.local.chainID, nil); err != nil {
		return join.Backends{}, err
	}
	return resync.ConfiguredBackends(filepath.Join(d.config.defaultsDir(), "config"), d.config.SettingsDir), nil
}

// mayOverrideBackend reports whether a flag or an environment variable could select a database backend.
func (c Config) mayOverrideBackend() bool {
	overrides := strings.ToLower(strings.Join(slices.Concat(c.StartArgs, os.Environ()), " "))
	return strings.Contains(overrides, "db_backend") || strings.Contains(overrides, "db-backend")
}

// trustSource holds the trusted block and the RPC servers with which CometBFT's light client verifies a snapshot.
type trustSource struct {
	trustedBlock join.TrustedBlock
	rpcServers   []string
	siblingHosts []string // the siblings that have executed the trusted block
}

// findTrustSource returns the trusted block and the RPC servers for a state sync. On a chain that Rollcall has created,
// they come from the network's other nodes. On a chain that the node joins, they come from public RPC nodes.
func (d dataSupplier) findTrustSource(ctx context.Context, request nodeapi.ResyncRequest) (trustSource, error) {
	if d.config.Join.ChainID == "" {
		return d.awaitSnapshot(ctx, request)
	}
	trusted, err := join.RPCNodes{ChainID: d.config.Join.ChainID, Endpoints: d.config.Join.RPC, Client: comet.New()}.FindTrustedBlock(ctx)
	if err != nil {
		return trustSource{}, fmt.Errorf("find a trusted block: %w", err)
	}
	return trustSource{trustedBlock: trusted, rpcServers: d.local.peerHosts}, nil
}
