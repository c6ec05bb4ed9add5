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

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// Restore replaces the chain data on a stopped node's volume with the request's snapshot archive. It runs in a Job, and
// is needed only if the node's pod lacks Rollcall's wrapper of the chain binary, rollcall-node, which replaces the data
// itself. The previous data is kept until a later Job repeats the request with FinalAction set, which either deletes or
// restores that data.
//
// Restore returns nil if the volume has the new data, and a fault.Refused if the request has failed permanently.
// After any other error it can be retried.
func Restore(ctx context.Context, home string, request nodeapi.ResyncRequest, log *slog.Logger) error {
	if request.SnapshotURL == "" || request.ChainID == "" {
		return fault.New(fault.Config, "the resync request needs a snapshot and a chain ID")
	}
	if request.CheckOwner && request.FinalAction == "" {
		if err := checkOwner(home, request.ID, os.Geteuid()); err != nil {
			(&Volume{log: log}).LogStatus(nodeapi.ResyncStatus{ID: request.ID, Phase: nodeapi.ResyncFailed, Detail: err.Error()})
			return err
		}
	}
	v, err := Open(home, log)
	if err != nil {
		return err
	}
	var statePath string // path of the signing state; empty if it is on another volume
	if paths := readSignerPaths(home); paths.SigningState != "" && (!request.MountsDataDirOnly || strings.HasPrefix(paths.SigningState, "data/")) {
		statePath = filepath.Join(home, paths.SigningState)
	}
	if err := v.runRequest(ctx, request, statePath); err != nil {
		return fault.New(fault.Transient, "restore the snapshot: %w", err)
	}
	result, _ := v.Result(request.ID)
	v.LogStatus(result)
	if result.Phase == nodeapi.ResyncFailed {
		return fault.New(fault.Refused, "%s", result.Detail)
	}
	if statePath == "" {
		return nil
	}
	return RaiseSigningState(statePath, request.MinSigningHeight)
}

// runRequest installs the request's archive, or performs the request's FinalAction. It records the result on the
// volume. statePath is the path of the signing state, and may be empty.
func (v *Volume) runRequest(ctx context.Context, request nodeapi.ResyncRequest, statePath string) error {
	// An earlier Job may have been killed after it installed new data. The node is stopped while a Job runs, so the Job
	// accepts that data without having seen it work. A later Job can still roll it back.
	if err := v.AcceptNewData(); err != nil {
		return err
	}
	_, finished := v.Result(request.ID)
	switch {
	case request.FinalAction == nodeapi.RestorePreviousData:
		return v.rollBackRequest(request.ID)
	case request.FinalAction == nodeapi.DeletePreviousData:
		return v.DeletePreviousData()
	case finished:
		return nil
	}
	switch err := v.installArchive(ctx, request, statePath); {
	case err == nil:
		return v.AcceptNewData()
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return v.FailRequest(request.ID, err)
	}
}

func (v *Volume) installArchive(ctx context.Context, request nodeapi.ResyncRequest, statePath string) error {
	if _, err := signedHeight(statePath); err != nil && statePath != "" && request.MinSigningHeight == 0 {
		return MissingMinHeightError(err)
	}
	expected := ExpectedChain{ID: request.ChainID, Backends: ConfiguredBackends(v.path("config"))}
	for _, endpoint := range request.RPC {
		expected.RPCNodes = append(expected.RPCNodes, chain.Endpoint(endpoint))
	}
	return v.ReplaceFromArchive(ctx, request, expected)
}

// MissingMinHeightError returns the error for a request that has no minimum signing height, on a volume whose signing state
// is lost.
func MissingMinHeightError(cause error) error {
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
func RaiseSigningState(path string, height int64) error {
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
