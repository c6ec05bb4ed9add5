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

// Restore replaces the chain data on a stopped node's volume with the request's snapshot archive. It runs in a Job, for
// a node whose pod does not have Rollcall's wrapper rollcall-node, which would do this itself. The previous data is
// kept until a later Job repeats the request with FinalAction set.
//
// Restore returns nil if the volume has the new data, and a fault.Refused if the request has failed permanently.
// After any other error it can be retried.
func Restore(ctx context.Context, home string, request nodeapi.Resync, log *slog.Logger) error {
	if request.Snapshot == "" || request.ChainID == "" {
		return fault.New(fault.Config, "the resync request needs a snapshot and a chain ID")
	}
	if request.CheckOwner && request.Conclude == "" {
		if err := checkOwner(home, request.ID, os.Geteuid()); err != nil {
			(&Volume{log: log}).Report(nodeapi.Sync{ID: request.ID, Phase: nodeapi.Refused, Detail: err.Error()})
			return err
		}
	}
	v, err := Open(home, log)
	if err != nil {
		return err
	}
	var statePath string // path of the signing state; empty if it is on another volume
	if paths := readNodeFiles(home); paths.State != "" && (!request.DataOnly || strings.HasPrefix(paths.State, "data/")) {
		statePath = filepath.Join(home, paths.State)
	}
	if err := v.carryOut(ctx, request, statePath); err != nil {
		return fault.New(fault.Transient, "restore the snapshot: %w", err)
	}
	result, _ := v.Result(request.ID)
	v.Report(result)
	if result.Phase == nodeapi.Refused {
		return fault.New(fault.Refused, "%s", result.Detail)
	}
	if statePath == "" {
		return nil
	}
	return RaiseState(statePath, request.MinSigningHeight)
}

// runRequest installs the request's archive, or performs the request's FinalAction. It records the result on the
// volume. statePath is the path of the signing state, and may be empty.
func (v *Volume) carryOut(ctx context.Context, request nodeapi.Resync, statePath string) error {
	// An earlier Job may have been killed after it installed new data. A Job cannot watch the node run, so it accepts
	// that data without proof. A later Job can still roll it back.
	if err := v.Accept(); err != nil {
		return err
	}
	_, finished := v.Result(request.ID)
	switch {
	case request.Conclude == nodeapi.Revert:
		return v.undo(request.ID)
	case request.Conclude == nodeapi.Discard:
		return v.Discard()
	case finished:
		return nil
	}
	switch err := v.restore(ctx, request, statePath); {
	case err == nil:
		return v.Accept()
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return v.Refuse(request.ID, err)
	}
}

func (v *Volume) restore(ctx context.Context, request nodeapi.Resync, statePath string) error {
	if _, err := signedHeight(statePath); err != nil && statePath != "" && request.MinSigningHeight == 0 {
		return NeedsMinimum(err)
	}
	expected := Chain{ID: request.ChainID, Backends: ConfiguredBackends(v.path("config"))}
	for _, endpoint := range request.RPC {
		expected.Nodes = append(expected.Nodes, chain.Endpoint(endpoint))
	}
	return v.FromArchive(ctx, request, expected)
}

// MissingMinHeightError returns the error for a request that has no minimum signing height, on a volume whose signing state
// is lost.
func NeedsMinimum(cause error) error {
	return fault.New(fault.Refused, "the signing state is unknown, and the request has no minimum signing height: %w", cause)
}

// signedHeight returns the height in a signing state (priv_validator_state.json).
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

// RaiseSigningState raises the signing state at path, so that the key signs only above height. It leaves a state at or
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
