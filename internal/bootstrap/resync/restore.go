package resync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// Restore carries out a request on the volume of a stopped node that does not run rollcall-node. The
// previous data stays set aside until the same request is repeated with a conclusion. Restore returns
// nil if the volume has the new data, and a fault.Refused if the request has failed for good. After
// any other error it can be repeated.
func Restore(ctx context.Context, home string, r nodeapi.Resync, log *slog.Logger) error {
	if r.Snapshot == "" || r.ChainID == "" {
		return fault.New(fault.Config, "the resync request needs a snapshot and a chain ID")
	}
	if r.CheckOwner && r.Conclude == "" {
		if err := refuseUser(home, r.ID, os.Geteuid()); err != nil {
			(&Volume{log: log}).Report(nodeapi.Sync{ID: r.ID, Phase: nodeapi.Refused, Detail: err.Error()})
			return err
		}
	}
	v, err := Open(home, log)
	if err != nil {
		return err
	}
	var state string // empty if it is on another volume
	if own := readOwnFiles(home); own.State != "" && (!r.DataOnly || strings.HasPrefix(own.State, "data/")) {
		state = filepath.Join(home, own.State)
	}
	if err := v.carryOut(ctx, r, state); err != nil {
		return fault.New(fault.Transient, "restore the snapshot: %w", err)
	}
	end, _ := v.Result(r.ID)
	v.Report(end)
	if end.Phase == nodeapi.Refused {
		return fault.New(fault.Refused, "%s", end.Detail)
	}
	if state == "" {
		return nil
	}
	return RaiseState(state, r.MinSigningHeight)
}

// carryOut brings a request to its result.
func (v *Volume) carryOut(ctx context.Context, r nodeapi.Resync, state string) error {
	// No process follows the node, so the new data counts until a later Job reverts it.
	if err := v.Accept(); err != nil {
		return err
	}
	switch _, finished := v.Result(r.ID); {
	case r.Conclude == nodeapi.Revert:
		return v.undo(r.ID)
	case r.Conclude == nodeapi.Discard:
		return v.Discard()
	case finished:
		return nil
	}
	switch err := v.restore(ctx, r, state); {
	case err == nil:
		return v.Accept()
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return v.Refuse(r.ID, err)
	}
}

func (v *Volume) restore(ctx context.Context, r nodeapi.Resync, state string) error {
	if _, err := signedHeight(state); err != nil && state != "" && r.MinSigningHeight == 0 {
		return NeedsMinimum(err)
	}
	of := Chain{ID: r.ChainID, Backends: ConfiguredBackends(v.path("config"))}
	for _, e := range r.RPC {
		of.Nodes = append(of.Nodes, chain.Endpoint(e))
	}
	return v.FromArchive(ctx, r, of)
}

// NeedsMinimum is the refusal of a request without a minimum signing height for a volume whose
// signing state is lost.
func NeedsMinimum(cause error) error {
	return fault.New(fault.Refused, "the signing state is unknown, and the request has no minimum signing height: %w", cause)
}

func signedHeight(path string) (int64, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	var state struct {
		Height int64 `json:"height,string"`
	}
	if err := json.Unmarshal(raw, &state); err != nil {
		return 0, fmt.Errorf("%w: %s: %w", errDamagedState, path, err)
	}
	return state.Height, nil
}

var errDamagedState = errors.New("damaged signing state")

// RaiseState makes the key of a signing state sign only above a height. It leaves a state at or
// above the height unchanged, and keeps a copy of a damaged one.
func RaiseState(path string, height int64) error {
	if height == 0 {
		return nil
	}
	signed, err := signedHeight(path)
	switch {
	case err == nil && signed >= height:
		return nil
	case errors.Is(err, errDamagedState):
		var raw []byte
		if raw, err = os.ReadFile(path); err == nil {
			err = atomicfile.Write(path+".damaged", raw)
		}
	case errors.Is(err, fs.ErrNotExist):
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return fmt.Errorf("raise the signing state: %w", err)
	}
	return atomicfile.Write(path, fmt.Appendf(nil, `{"height":"%d","round":0,"step":3}`, height))
}
