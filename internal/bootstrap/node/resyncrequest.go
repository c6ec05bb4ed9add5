package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// quiet discards the log of repeated reads of a resync request. The first read has already logged any error.
var quiet = slog.New(slog.DiscardHandler)

// readRequest returns this validator's resync request; the zero value if it has none. An invalid
// entry must not keep a validator from starting.
func (c Config) readRequest(log *slog.Logger) (r nodeapi.Resync) {
	entry := nodeapi.ResyncEntry(c.Name)
	raw, err := os.ReadFile(filepath.Join(c.Settings, entry))
	if err == nil {
		r, err = nodeapi.ParseResync(string(raw))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignoring an entry of ConfigMap chain-settings", "entry", entry, "error", err)
	}
	return r
}

// checkVolumeFor is like checkVolume, but accepts a lost signing state if the resync request has a minimum signing
// height. It refuses a pending request that lacks that height.
func (c Config) checkVolumeFor(request nodeapi.Resync, data *resync.Volume, genesisSHA256 string) (volumeKeyState, error) {
	v, err := checkVolume(c.Home, c.Name, genesisSHA256)
	if !v.stateLost || request.ID == "" {
		return v, err
	}
	_, finished := data.Result(request.ID)
	switch {
	case request.MinSigningHeight > 0:
		v.lastSigned, v.hasSignature = max(v.lastSigned, request.MinSigningHeight), true
		return v, nil
	case !finished:
		err = errors.Join(err, data.Refuse(request.ID, resync.NeedsMinimum(err)))
	}
	return v, err
}

// raiseForRequest applies a request's minimum signing height. It must run after the double-sign
// guard, which would overlook votes below the raised state.
func (c Config) raiseForRequest(ctx context.Context, local localNode) error {
	height := local.request.MinSigningHeight
	if local.request.ID != "" && local.lastSigned == 0 && local.address != "" {
		// The lost volume may have signed after the request was made. The lowest synced peer counts,
		// because a wrong height from one public node would keep the key from ever signing again.
		peers, failed := local.queryPeers(ctx, local.client())
		var lowest int64
		for _, p := range peers {
			if !p.CatchingUp && p.Height > 0 {
				lowest = p.Height
			}
		}
		if lowest == 0 && len(local.peerHosts) > 0 && !c.Unguarded {
			err := fault.New(fault.Transient, "no synced peer reports the height above which the key of %s may sign", c.Name)
			return errors.Join(err, failed)
		}
		height = max(height, lowest)
	}
	if err := resync.RaiseState(stateFile(c.Home), height); err != nil {
		return fmt.Errorf("apply the minimum signing height %d: %w", height, err)
	}
	return nil
}
