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

// quiet is the log for repeated reads of a request, whose errors the first read has logged.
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

// checkVolumeFor is checkVolume, except that a request with a minimum signing height makes up for
// a lost signing state.
func (c Config) checkVolumeFor(r nodeapi.Resync, data *resync.Volume, genesisSHA256 string) (volume, error) {
	v, err := checkVolume(c.Home, c.Name, genesisSHA256)
	switch _, finished := data.Result(r.ID); {
	case !v.stateLost || r.ID == "":
	case r.MinSigningHeight > 0:
		v.lastSigned, v.hasSignature = max(v.lastSigned, r.MinSigningHeight), true
		return v, nil
	case !finished:
		err = errors.Join(err, data.Refuse(r.ID, resync.NeedsMinimum(err)))
	}
	return v, err
}

// raiseForRequest applies a request's minimum signing height. It must run after the double-sign
// guard, which would overlook votes below the raised state.
func (c Config) raiseForRequest(ctx context.Context, s subject) error {
	height := s.request.MinSigningHeight
	if s.request.ID != "" && s.lastSigned == 0 && s.address != "" {
		// The lost volume may have signed after the request was made. The lowest synced peer counts,
		// because a wrong height from one public node would silence the key for good.
		peers, failed := s.survey(ctx, s.client())
		var lowest int64
		for _, p := range peers {
			if !p.CatchingUp && p.Height > 0 {
				lowest = p.Height
			}
		}
		if lowest == 0 && len(s.hosts) > 0 && !c.Unguarded {
			return errors.Join(fault.New(fault.Transient, "no synced peer reports the height above which the key of %s may sign", c.Name), failed)
		}
		height = max(height, lowest)
	}
	if err := resync.RaiseState(stateFile(c.Home), height); err != nil {
		return fmt.Errorf("apply the minimum signing height %d: %w", height, err)
	}
	return nil
}
