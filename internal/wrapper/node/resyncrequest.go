package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// A resync request tells this node to replace its chain data. Rollcall passes it as an entry of the settings ConfigMap.
// The request can include a minimum signing height: the key must sign only above that height. This protects a key against double
// signing if the volume's signing state (priv_validator_state.json) is lost.

// discardLogger discards the log of repeated reads of a resync request. The first read has already logged any error.
var discardLogger = slog.New(slog.DiscardHandler)

// readResyncRequest returns this validator's resync request; the zero value if it has none. An invalid entry is only logged,
// because it must not keep a validator from starting.
func (c Config) readResyncRequest(log *slog.Logger) (request nodeapi.ResyncRequest) {
	entry := nodeapi.ResyncEntry(c.Name)
	raw, err := os.ReadFile(filepath.Join(c.SettingsDir, entry))
	if err == nil {
		request, err = nodeapi.ParseResync(string(raw))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignoring an entry of ConfigMap chain-settings", "entry", entry, "error", err)
	}
	return request
}

// checkVolumeForResync is like checkVolume, but accepts a lost signing state if the resync request has a minimum signing
// height. If the signing state is lost and a pending request has no such height, it records the request as failed.
func (c Config) checkVolumeForResync(request nodeapi.ResyncRequest, volume *resync.Volume, genesisSHA256 string) (volumeKeyState, error) {
	keyState, err := checkVolume(c.Home, c.Name, genesisSHA256)
	if !keyState.stateLost || request.ID == "" {
		return keyState, err
	}
	_, finished := volume.Result(request.ID)
	switch {
	case request.MinSigningHeight > 0:
		keyState.lastSignedHeight, keyState.hasSignature = max(keyState.lastSignedHeight, request.MinSigningHeight), true
		return keyState, nil
	case !finished:
		err = errors.Join(err, volume.FailRequest(request.ID, resync.MissingMinHeightError(err)))
	}
	return keyState, err
}

// applyMinSigningHeight raises the volume's signing state to the request's minimum signing height. It must run after checkDoubleSign.
// That check searches only for votes above the signing state, so raising the state first could hide another signer's votes.
func (c Config) applyMinSigningHeight(ctx context.Context, local localNode) error {
	height := local.resyncRequest.MinSigningHeight
	if local.resyncRequest.ID != "" && local.lastSignedHeight == 0 && local.address != "" {
		// The signing state is lost, and the key may have signed after the request was made. So the chain's current
		// height is a minimum too. The lowest height of a synced peer is used, because a height that one public node
		// overstates would keep the key from ever signing again. The peers are sorted from highest to lowest.
		peers, queryErr := local.queryPeers(ctx, local.rpcClient())
		var lowestPeerHeight int64
		for _, p := range peers {
			if !p.CatchingUp && p.Height > 0 {
				lowestPeerHeight = p.Height
			}
		}
		if lowestPeerHeight == 0 && len(local.peerHosts) > 0 && !c.SkipDoubleSignGuard {
			err := fault.New(fault.Transient, "no synced peer reports the height above which the key of %s may sign", c.Name)
			return errors.Join(err, queryErr)
		}
		height = max(height, lowestPeerHeight)
	}
	if err := resync.RaiseSigningState(signingStateFile(c.Home), height); err != nil {
		return fmt.Errorf("apply the minimum signing height %d: %w", height, err)
	}
	return nil
}
