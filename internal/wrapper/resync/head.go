package resync

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// Head is the last block that a node has executed.
type Head struct {
	ChainID string
	Height  int64     // 0 before the first block
	Hash    string    // uppercase hex
	Time    time.Time // in the block's header; zero if the state has none
}

// ErrUnsupportedBackend is the error for a state database that is not goleveldb.
var ErrUnsupportedBackend = errors.New("the database backend is not goleveldb")

// ReadHead reads CometBFT's state database in a node's home. The node must be stopped.
func ReadHead(home string) (head Head, err error) {
	dir := filepath.Join(home, join.StateDB)
	if _, err := os.Stat(dir); err != nil {
		return head, err
	}
	if backend := backendsIn(home).Comet; backend != "" && backend != join.GoLevelDB {
		return head, ErrUnsupportedBackend
	}
	db, err := leveldb.OpenFile(dir, &opt.Options{ReadOnly: true, ErrorIfMissing: true})
	if err != nil {
		return head, fmt.Errorf("open %s: %w", join.StateDB, err)
	}
	defer func() { _ = db.Close() }()
	state, err := db.Get([]byte("stateKey"), nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return head, nil
	}
	if err != nil {
		return head, fmt.Errorf("read %s: %w", join.StateDB, err)
	}
	const chainID, lastBlockHeight, lastBlockID, lastBlockTime = 2, 3, 4, 5 // protobuf field numbers of tendermint.state.State
	const hash = 1                                                          // protobuf field number of tendermint.types.BlockID
	return Head{
		ChainID: string(lastProtoField(state, chainID)),
		Height:  lastProtoVarint(state, lastBlockHeight),
		Hash:    fmt.Sprintf("%X", lastProtoField(lastProtoField(state, lastBlockID), hash)),
		Time:    parseTimestamp(lastProtoField(state, lastBlockTime)),
	}, nil
}

// parseTimestamp decodes a google.protobuf.Timestamp; zero if it is absent.
func parseTimestamp(message []byte) time.Time {
	if len(message) == 0 {
		return time.Time{}
	}
	const seconds, nanos = 1, 2 // protobuf field numbers
	return time.Unix(lastProtoVarint(message, seconds), lastProtoVarint(message, nanos))
}

// lastProtoVarint is like lastProtoField, for a varint. It returns 0 if the field is absent.
func lastProtoVarint(message []byte, number protowire.Number) int64 {
	value, _ := protowire.ConsumeVarint(lastProtoField(message, number))
	return int64(value)
}

// lastProtoField returns the last value of a field in a protobuf message, without the length prefix; nil if it is absent.
func lastProtoField(message []byte, number protowire.Number) (value []byte) {
	for len(message) > 0 {
		fieldNumber, wireType, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil
		}
		if fieldNumber == number {
			_, _, tagLength := protowire.ConsumeTag(message)
			value = message[tagLength:length]
			if wireType == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
		}
		message = message[length:]
	}
	return value
}
