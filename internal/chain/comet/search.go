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

const (
	// searchTimeout is the deadline of one look through a block or its results.
	searchTimeout = time.Minute
	// maxSearched bounds such an answer. A block has up to 100 MiB (CometBFT,
	// types.MaxBlockSizeBytes), a third more in base64; nothing bounds the events in its
	// results.
	maxSearched = 1 << 30
	// maxDepth is how deep the values of an answer may be nested.
	maxDepth = 32
)

// Index returns the place of a transaction in the block of a height, -1 if it isn't
// there. Memory holds one transaction at a time.
func (c *Client) Index(ctx context.Context, e chain.Endpoint, height int64, hash string) (int, error) {
	at, next, told := -1, 0, natural(0)
	err := c.search(ctx, e, "block", height, func(d *json.Decoder, path string) (bool, error) {
		switch path {
		case ".result.block.header.height":
			return true, d.Decode(&told)
		case ".result.block.data.txs[]":
			var tx []byte
			if err := d.Decode(&tx); err != nil {
				return true, err
			}
			if Hash(tx) == hash {
				at = next
			}
			next++
			return true, nil
		}
		return false, nil
	})
	if err == nil && int64(told) != height {
		err = garbage(e, "block", fmt.Errorf("requested height %d, got %d", height, told), nil)
	}
	return at, err
}

// Outcome returns what came of the transaction at a place of a block; its Hash is left
// empty. ErrNoTx means that the node doesn't have it yet. Memory holds one result at a
// time.
func (c *Client) Outcome(ctx context.Context, e chain.Endpoint, height int64, index int) (r TxResult, err error) {
	next, found := 0, false
	err = c.search(ctx, e, "block_results", height, func(d *json.Decoder, path string) (bool, error) {
		if path != ".result.txs_results[]" {
			return false, nil
		}
		next++
		if next != index+1 {
			return false, nil
		}
		var raw *execResult
		if err := d.Decode(&raw); err != nil {
			return true, err
		}
		r, err = raw.result("", height)
		found = err == nil
		return true, err
	})
	if err == nil && !found {
		err = fmt.Errorf("%s has no results for block %d yet: %w", e, height, ErrNoTx)
	}
	return r, err
}

// search asks for something of a height, and shows visit every value of the answer by its
// path, for example ".result.block.data.txs[]". visit reads the value and says so, or
// lets it be passed over.
func (c *Client) search(ctx context.Context, e chain.Endpoint, method string, height int64, visit func(d *json.Decoder, path string) (bool, error)) error {
	u, err := URL(e)
	if err != nil {
		return err
	}
	request, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": map[string]any{"height": fmt.Sprint(height)}})
	if err != nil {
		return fmt.Errorf("encode %s request: %w", method, err)
	}
	var refusal *rpcError
	var senseless error
	var status int
	var result bool
	err = c.exchange(ctx, u, method, request, max(c.timeout, searchTimeout), func(answer io.Reader, s int) error {
		status = s
		source := &noted{Reader: io.LimitReader(answer, maxSearched)}
		d := json.NewDecoder(source)
		senseless = walk(d, "", 0, func(path string) (bool, error) {
			switch path {
			case ".error":
				return true, d.Decode(&refusal)
			case ".result":
				result = true
			}
			return visit(d, path)
		})
		return source.err
	})
	switch {
	case err != nil:
		return err
	case refusal != nil:
		return refused(e, method, *refusal)
	case senseless == nil && !result:
		senseless = errors.New("neither result nor error")
	}
	switch {
	case senseless == nil:
		return nil
	case status != http.StatusOK:
		return statusError(e, method, status, senseless, nil)
	}
	return garbage(e, method, senseless, nil)
}

// noted keeps the error of a connection apart from those of what came over it.
type noted struct {
	io.Reader
	err error
}

func (n *noted) Read(p []byte) (int, error) {
	read, err := n.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		n.err = err
	}
	return read, err
}

// walk passes over the next value, piece by piece, unless visit has read it.
func walk(d *json.Decoder, path string, depth int, visit func(path string) (read bool, err error)) error {
	if depth > maxDepth {
		return errors.New("values are nested too deeply")
	}
	if read, err := visit(path); read || err != nil {
		return err
	}
	t, err := d.Token()
	if err != nil {
		return fmt.Errorf("not JSON: %w", err)
	}
	switch t {
	case json.Delim('{'):
		for d.More() {
			name, err := d.Token()
			if err != nil {
				return fmt.Errorf("not JSON: %w", err)
			}
			if err := walk(d, fmt.Sprint(path, ".", name), depth+1, visit); err != nil {
				return err
			}
		}
	case json.Delim('['):
		for d.More() {
			if err := walk(d, path+"[]", depth+1, visit); err != nil {
				return err
			}
		}
	default:
		return nil
	}
	if _, err := d.Token(); err != nil {
		return fmt.Errorf("not JSON: %w", err)
	}
	return nil
}
