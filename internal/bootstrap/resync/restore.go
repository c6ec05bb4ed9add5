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

// Restore carries out a resync request on the volume of a stopped node that does not run rollcall-node. It runs in
// a Job. The previous data is kept until a later Job repeats the request with Conclude set.
//
// Restore returns nil if the volume has the new data, and a fault.Refused if the request has failed permanently.
// After any other error it can be retried.
func Restore(ctx context.Context, home string, r nodeapi.Resync, log *slog.Logger) error {
	if r.Snapshot == "" || r.ChainID == "" {
		return fault.New(fault.Config, "the resync request needs a snapshot and a chain ID")
	}
	if r.CheckOwner && r.Conclude == "" {
		if err := checkOwner(home, r.ID, os.Geteuid()); err != nil {
			(&Volume{log: log}).Report(nodeapi.Sync{ID: r.ID, Phase: nodeapi.Refused, Detail: err.Error()})
			return err
		}
	}
	v, err := Open(home, log)
	if err != nil {
		return err
	}
	var statePath string // path of the signing state; empty if it is on another volume
	if own := readNodeFiles(home); own.State != "" && (!r.DataOnly || strings.HasPrefix(own.State, "data/")) {
		statePath = filepath.Join(home, own.State)
	}
	if err := v.carryOut(ctx, r, statePath); err != nil {
		return fault.New(fault.Transient, "restore the snapshot: %w", err)
	}
	result, _ := v.Result(r.ID)
	v.Report(result)
	if result.Phase == nodeapi.Refused {
		return fault.New(fault.Refused, "%s", result.Detail)
	}
	if statePath == "" {
		return nil
	}
	return RaiseState(statePath, r.MinSigningHeight)
}

// carryOut runs or concludes a request, and records its result in the journal. statePath may be empty.
func (v *Volume) carryOut(ctx context.Context, r nodeapi.Resync, statePath string) error {
	// No process monitors the node, so complete new data is accepted. A later Job can still roll it back.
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
	switch err := v.restore(ctx, r, statePath); {
	case err == nil:
		return v.Accept()
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return v.Refuse(r.ID, err)
	}
}

func (v *Volume) restore(ctx context.Context, r nodeapi.Resync, statePath string) error {
	if _, err := signedHeight(statePath); err != nil && statePath != "" && r.MinSigningHeight == 0 {
		return NeedsMinimum(err)
	}
	expected := Chain{ID: r.ChainID, Backends: ConfiguredBackends(v.path("config"))}
	for _, e := range r.RPC {
		expected.Nodes = append(expected.Nodes, chain.Endpoint(e))
	}
	return v.FromArchive(ctx, r, expected)
}

// NeedsMinimum returns the error for a request that has no minimum signing height, on a volume whose signing state
// is lost.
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

// RaiseState raises the signing state at path, so that the key signs only above height. It leaves a state at or
// above that height unchanged, and keeps a copy of a damaged state.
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
		raw, err = os.ReadFile(path)
		if err == nil {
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
