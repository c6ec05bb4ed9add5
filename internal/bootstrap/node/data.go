package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// supplier gets a volume the chain data that its node can start from.
type supplier struct {
	c       Config
	program string // the chain binary's path
	volume  *resync.Volume
	peers   subject
	log     *slog.Logger
}

// supply carries out a pending request, and otherwise fills an empty volume or replaces outdated
// data. It returns the state sync that the chain binary must do; nil if there is none.
func (d supplier) supply(ctx context.Context, r nodeapi.Resync, old *outdatedError) (*stateSync, error) {
	if err := d.volume.Withdraw(r.ID); err != nil {
		return nil, err
	}
	switch end, finished := d.volume.Result(r.ID); {
	case finished:
		d.volume.Report(end)
	case r.ID == "": // a step may wait for the result of a request that it has withdrawn
		d.volume.ReportLast()
	case d.volume.Verifying():
		return nil, nil
	default:
		sync, err := d.replace(ctx, r, "")
		if err == nil || ctx.Err() != nil {
			return sync, err
		}
		if err := d.volume.Refuse(r.ID, err); err != nil {
			return nil, err
		}
	}
	sync, err := d.supplyUnasked(ctx, r.ID != "", old)
	if sync != nil || err != nil || d.volume.Verifying() {
		return sync, err
	}
	return nil, d.volume.KeepData()
}

// supplyUnasked fills an empty volume or replaces outdated data. requested is true if a step may be waiting for the
// result of a request.
func (d supplier) supplyUnasked(ctx context.Context, requested bool, old *outdatedError) (*stateSync, error) {
	switch {
	case old != nil: // nobody has asked for a deletion, so the data is set aside
		sync, err := d.replace(ctx, nodeapi.Resync{}, fmt.Sprint("height-", old.height))
		if err != nil {
			err = fmt.Errorf("%w, and state sync is impossible: %w", old, err)
		}
		return sync, err
	case d.volume.Verifying():
		return nil, nil
	case d.volume.Empty():
		return d.fill(ctx)
	case requested:
		return nil, nil
	}
	if sync := d.skipOutdatedBlocks(ctx); sync != nil {
		return sync, nil
	}
	return nil, d.volume.Withdraw("") // a failed preparation may have set data aside
}

// fill supplies an empty volume.
func (d supplier) fill(ctx context.Context) (*stateSync, error) {
	if d.c.Join.ChainID != "" {
		return d.replace(ctx, nodeapi.Resync{Snapshot: d.c.Join.Snapshot, SHA256: d.c.Join.SnapshotSHA256}, "")
	}
	h := d.peers.history(ctx)
	if h.outdates(0) != nil {
		sync, err := d.replace(ctx, nodeapi.Resync{}, "")
		if err == nil || ctx.Err() != nil {
			return sync, err
		}
		// Some binaries contain all their earlier versions.
		d.log.Warn("state sync is impossible: replaying the chain from its genesis", "error", err)
		return nil, nil
	}
	if !d.mayChooseStateSync() {
		return nil, nil
	}
	return d.stateSyncIfFaster(ctx, h, 0), nil
}

// replace installs the request's archive, or prepares a state sync. keepAs applies without a request:
// see resync.Volume.BeginStateSync.
func (d supplier) replace(ctx context.Context, r nodeapi.Resync, keepAs string) (*stateSync, error) {
	if r.Snapshot != "" {
		d.log.Info("downloading the snapshot")
		backends, err := d.backends(ctx)
		if err != nil {
			return nil, err
		}
		of := resync.Chain{ID: d.peers.chainID, OnlyPeers: d.c.Join.ChainID == "", Backends: backends}
		for _, host := range d.peers.hosts {
			of.Nodes = append(of.Nodes, rpcOf(host))
		}
		return nil, d.volume.FromArchive(ctx, r, of)
	}
	from, err := d.findSource(ctx, r)
	if err != nil {
		return nil, err
	}
	chunks, err := d.volume.BeginStateSync(r, keepAs) // they may exceed the directory in memory
	if err != nil {
		return nil, err
	}
	return d.stateSyncFrom(from, chunks, r.ID), nil
}

// stateSyncFrom returns a state sync that keeps its chunks in a directory. requestID is empty without a request.
func (d supplier) stateSyncFrom(from source, chunks, requestID string) *stateSync {
	d.log.Info("joining by state sync", "trustedHeight", from.trusted.Height, "trustedHash", from.trusted.Hash)
	settings := map[string]any{
		"enable": true, "rpc_servers": strings.Join(from.rpc, ","), "trust_height": from.trusted.Height, "trust_hash": from.trusted.Hash, "temp_dir": chunks,
	}
	config := map[string]any{"statesync": settings}
	if d.c.Join.ChainID == "" {
		settings["discovery_time"] = "5s" // CometBFT's minimum; siblings answer at once
		// The node gets the blocks of those seconds by consensus gossip, with several round trips for each block.
		config["p2p"] = map[string]any{"flush_throttle_timeout": "10ms"}
	}
	return &stateSync{volume: d.volume, id: requestID, settings: config, patience: 2 * d.c.Wait}
}

// backends returns the database backends that the node's settings specify; none if an argument or a
// variable may override them.
func (d supplier) backends(ctx context.Context) (join.Backends, error) {
	if overrides := strings.ToLower(strings.Join(slices.Concat(d.c.Start, os.Environ()), " ")); strings.Contains(overrides, "db_backend") || strings.Contains(overrides, "db-backend") {
		return join.Backends{}, nil
	}
	if err := d.c.makeDefaults(ctx, d.program, d.peers.chainID, nil); err != nil {
		return join.Backends{}, err
	}
	return resync.ConfiguredBackends(filepath.Join(d.c.defaultsDir(), "config"), d.c.Settings), nil
}

// source is what CometBFT's light client verifies a snapshot with.
type source struct {
	trusted join.Block
	rpc     []string
}

func (d supplier) findSource(ctx context.Context, r nodeapi.Resync) (source, error) {
	if d.c.Join.ChainID == "" {
		return d.awaitSnapshot(ctx, r)
	}
	trusted, err := join.Nodes{ChainID: d.c.Join.ChainID, Endpoints: d.c.Join.RPC, Client: comet.New()}.Trust(ctx)
	if err != nil {
		return source{}, fmt.Errorf("find a trusted block: %w", err)
	}
	return source{trusted: trusted, rpc: d.peers.hosts}, nil
}
