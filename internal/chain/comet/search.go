package comet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file finds a transaction and its result in a block, for nodes without a transaction index. A block can be very
// large, so the responses are streamed.

const (
	// searchTimeout is the deadline for streaming one block or its results.
	searchTimeout = time.Minute
	// maxStreamedBytes limits the size of a streamed response. A block has up to 100 MiB (CometBFT's
	// types.MaxBlockSizeBytes), and a third more in base64. The events in its results have no limit.
	maxStreamedBytes = 1 << 30
	// maxDepth limits the nesting of JSON values in a response.
	maxDepth = 32
)

// TxIndexInBlock returns the index of a transaction in the block at a height, or -1 if the block does not
// include it. The block is streamed, so only one transaction is in memory at a time.
func (c *Client) TxIndexInBlock(ctx context.Context, endpoint chain.Endpoint, height int64, hash string) (int, error) {
	foundIndex, nextIndex := -1, 0
	gotHeight := nonNegativeInt(0)
	err := c.streamResponse(ctx, endpoint, "block", height, func(decoder *json.Decoder, path string) (bool, error) {
		switch path {
		case ".result.block.header.height":
			return true, decoder.Decode(&gotHeight)
		case ".result.block.data.txs[]":
			var tx []byte
			if err := decoder.Decode(&tx); err != nil {
				return true, err
			}
			if TxHash(tx) == hash {
				foundIndex = nextIndex
			}
			nextIndex++
			return true, nil
		}
		return false, nil
	})
	if err == nil && int64(gotHeight) != height {
		err = invalidResponse(endpoint, "block", fmt.Errorf("requested height %d, got %d", height, gotHeight), nil)
	}
	return foundIndex, err
}

// TxResultInBlock returns the result of the transaction at an index of a block, without its Hash. ErrNoTx means
// that the node has not stored the result yet. Only one result is in memory at a time.
func (c *Client) TxResultInBlock(ctx context.Context, endpoint chain.Endpoint, height int64, index int) (result TxResult, err error) {
	seenResults, found := 0, false
	err = c.streamResponse(ctx, endpoint, "block_results", height, func(decoder *json.Decoder, path string) (bool, error) {
		if path != ".result.txs_results[]" {
			return false, nil
		}
		seenResults++
		if seenResults != index+1 {
			return false, nil
		}
		var raw *execResult
		if err := decoder.Decode(&raw); err != nil {
			return true, err
		}
		result, err = raw.toTxResult("", height)
		found = err == nil
		return true, err
	})
	if err == nil && !found {
		err = fmt.Errorf("%s has no results for block %d yet: %w", endpoint, height, ErrNoTx)
	}
	return result, err
}

// streamResponse calls an RPC method for a height, and streams the response. It calls visit before each JSON value,
// with a path such as ".result.block.data.txs[]". visit returns true if it has decoded the value. Otherwise
// streamResponse descends into the value.
func (c *Client) streamResponse(
	ctx context.Context, endpoint chain.Endpoint, method string, height int64,
	visit func(decoder *json.Decoder, path string) (decoded bool, err error),
) error {
	nodeURL, err := ParseEndpoint(endpoint)
	if err != nil {
		return err
	}
	params := map[string]any{"height": fmt.Sprint(height)}
	request, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
	if err != nil {
		return fmt.Errorf("encode %s request: %w", method, err)
	}
	var (
		rpcErr    *rpcError
		parseErr  error
		status    int
		hasResult bool
	)
	err = c.exchange(ctx, nodeURL, method, request, max(c.timeout, searchTimeout), func(response io.Reader, statusCode int) error {
		status = statusCode
		source := &errorRecorder{Reader: io.LimitReader(response, maxStreamedBytes)}
		decoder := json.NewDecoder(source)
		parseErr = walkJSON(decoder, "", 0, func(path string) (bool, error) {
			switch path {
			case ".error":
				return true, decoder.Decode(&rpcErr)
			case ".result":
				hasResult = true
			}
			return visit(decoder, path)
		})
		return source.err
	})
	switch {
	case err != nil:
		return err
	case rpcErr != nil:
		return classifyRPCError(endpoint, method, *rpcErr)
	case parseErr == nil && !hasResult:
		parseErr = errors.New("neither result nor error")
	}
	switch {
	case parseErr == nil:
		return nil
	case status != http.StatusOK:
		return statusError(endpoint, method, status, parseErr, nil)
	}
	return invalidResponse(endpoint, method, parseErr, nil)
}

// errorRecorder records a read error, so that a broken connection is not reported as invalid JSON.
type errorRecorder struct {
	io.Reader
	err error
}

func (r *errorRecorder) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}

// walkJSON consumes the next JSON value token by token, unless visit decodes the value.
func walkJSON(decoder *json.Decoder, path string, depth int, visit func(path string) (decoded bool, err error)) error {
	if depth > maxDepth {
		return errors.New("values are nested too deeply")
	}
	if decoded, err := visit(path); decoded || err != nil {
		return err
	}
	token, err := decoder.Token()
	if err != nil {
		return fmt.Errorf("not JSON: %w", err)
	}
	switch token {
	case json.Delim('{'):
		for decoder.More() {
			name, err := decoder.Token()
			if err != nil {
				return fmt.Errorf("not JSON: %w", err)
			}
			if err := walkJSON(decoder, fmt.Sprint(path, ".", name), depth+1, visit); err != nil {
				return err
			}
		}
	case json.Delim('['):
		for decoder.More() {
			if err := walkJSON(decoder, path+"[]", depth+1, visit); err != nil {
				return err
			}
		}
	default:
		return nil
	}
	if _, err := decoder.Token(); err != nil {
		return fmt.Errorf("not JSON: %w", err)
	}
	return nil
}
