package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/encoding/protowire"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks that a state sync has left a node with the code of its contracts. A node that joins an existing
// chain has no sibling to copy the code from, so it depends on the chain's snapshots.

var errMissingCode = errors.New("the chain's snapshots do not include the code of contracts")

// checkContractCode asks the node for the code of the oldest and the newest contract. The error wraps errMissingCode if the
// node cannot load one. Any other error means that the node has not answered.
func checkContractCode(ctx context.Context, rpc chains.Endpoint, nodeName string) error {
	const (
		pageField, limitField, reverseField = 1, 3, 5 // of QueryCodesRequest, and of its PageRequest
		codeIDField                         = 1       // of QueryCodeRequest
		invalidHeight                       = 26      // the SDK's error before the application has committed a block
	)
	client := comet.New(comet.WithTimeout(requestTimeout))
	for reverse := range uint64(2) {
		page := appendVarintField(appendVarintField(nil, limitField, 1), reverseField, reverse)
		request := protowire.AppendBytes(protowire.AppendTag(nil, pageField, protowire.BytesType), page)
		codes, err := client.ABCIQuery(ctx, rpc, "/cosmwasm.wasm.v1.Query/Codes", request, 0)
		if err != nil {
			return err
		}
		if codes.Codespace == "sdk" && codes.Code == invalidHeight {
			return errors.New(codes.Log)
		}
		id := firstCodeID(codes.Value)
		if id == 0 { // the chain has no contracts, or no x/wasm
			return nil
		}
		code, err := client.ABCIQuery(ctx, rpc, "/cosmwasm.wasm.v1.Query/Code", appendVarintField(nil, codeIDField, id), 0)
		if err != nil {
			return err
		}
		if code.Code != 0 {
			return fault.New(fault.Refused, "the node cannot load the code of contract %d after its state sync: %w", id, errMissingCode).
				WithAdvice("use an archive that has the directory wasm: add --snapshot URL to new node, or run: %s",
					remedy.Resync(nodeName).WithParameter(operation.ParamSnapshot, "URL"))
		}
	}
	return nil
}

func appendVarintField(message []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(message, field, protowire.VarintType), value)
}

// firstCodeID returns the ID of the first code in a QueryCodesResponse, or 0. Both the list and the ID are field 1, which
// is encoded first.
func firstCodeID(response []byte) uint64 {
	field, _, tagLength := protowire.ConsumeTag(response)
	if field != 1 {
		return 0
	}
	info, _ := protowire.ConsumeBytes(response[tagLength:])
	field, _, tagLength = protowire.ConsumeTag(info)
	if field != 1 {
		return 0
	}
	id, _ := protowire.ConsumeVarint(info[tagLength:])
	return id
}

// completeContractCode is called at each poll of a state sync. It copies the code files again, because CometBFT may choose
// a snapshot that is newer than the first copy. Once the node has a block, it reports whether the code is complete.
func (m *monitor) completeContractCode(ctx context.Context, current sample) (complete bool, err error) {
	config := m.settings.config
	copyErr := copyCodeFiles(ctx, config.Home, m.stateSync.siblingHosts)
	if copyErr != nil || current.status == nil || current.status.Height == 0 {
		return false, nil //nolint:nilerr // the next poll tries again
	}
	if err = checkContractCode(ctx, m.rpc, config.Name); errors.Is(err, errMissingCode) {
		return false, err
	}
	return err == nil, nil
}

// rejectSyncedData makes the next start delete the data of a state sync as partial. That start would keep data on which
// consensus has begun, which it recognizes by the WAL.
func (c Config) rejectSyncedData() error {
	if err := os.RemoveAll(filepath.Join(c.Home, walDir)); err != nil {
		return fmt.Errorf("discard the data of the state sync: %w", err)
	}
	return nil
}
