package comet

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Hash returns the CometBFT hash of a transaction, in uppercase hex.
func Hash(tx []byte) string {
	sum := sha256.Sum256(tx)
	return strings.ToUpper(hex.EncodeToString(sum[:]))
}

// ABCIQuery queries the application; height 0 selects its latest state. If the application rejects
// the query, the result has a nonzero Code, and the error is nil.
func (c *Client) ABCIQuery(ctx context.Context, e chain.Endpoint, path string, data []byte, height int64) (q QueryResult, err error) {
	err = c.retryIfWitness(ctx, e, ErrFutureHeight, func() (err error) {
		q, err = c.abciQuery(ctx, e, path, data, height)
		// A load balancer may have chosen a backend that is behind the one that reported the height.
		inFuture := q.Code != 0 && strings.Contains(q.Log, "height in the future")
		if err == nil && inFuture && c.isWitness(e) {
			return fault.New(fault.Transient, "query %s for %s at height %d", e, path, height).Wrap(ErrFutureHeight)
		}
		return err
	})
	return q, err
}

func (c *Client) abciQuery(ctx context.Context, e chain.Endpoint, path string, data []byte, height int64) (q QueryResult, err error) {
	err = c.call(ctx, e, "abci_query", map[string]any{
		"path": path, "data": hex.EncodeToString(data), "height": fmt.Sprint(height), "prove": false,
	}, func(raw []byte) error {
		q, err = parseQuery(raw)
		return err
	})
	return q, err
}

// BroadcastTxSync submits a transaction to a node's mempool, and returns the result of CheckTx.
// ErrInCache means that the node has already seen the transaction.
func (c *Client) BroadcastTxSync(ctx context.Context, e chain.Endpoint, tx []byte) (r CheckResult, err error) {
	err = c.call(ctx, e, "broadcast_tx_sync", map[string]any{"tx": tx}, func(raw []byte) error {
		if r, err = parseBroadcast(raw); err != nil {
			return err
		}
		if want := Hash(tx); r.Hash != want {
			return fmt.Errorf("sent transaction %s, got %s", want, r.Hash)
		}
		return nil
	})
	return r, err
}

// UnconfirmedTxs returns transactions that wait in the node's mempool, at most
// 100 of them.
func (c *Client) UnconfirmedTxs(ctx context.Context, e chain.Endpoint) (txs [][]byte, err error) {
	err = c.call(ctx, e, "unconfirmed_txs", map[string]any{"limit": fmt.Sprint(perPage)}, func(raw []byte) error {
		txs, err = parseUnconfirmed(raw)
		return err
	})
	return txs, err
}

// Tx returns a transaction's result from the node's index. ErrNoTx means that the transaction is not
// indexed; the index lags a block by some milliseconds. ErrNoIndex means that indexing is disabled.
func (c *Client) Tx(ctx context.Context, e chain.Endpoint, hash string) (r TxResult, err error) {
	raw, err := hex.DecodeString(hash)
	if err != nil || len(raw) != sha256.Size {
		return TxResult{}, fmt.Errorf("look up transaction: %q is not a hash", fault.Clip(hash, maxQuoted))
	}
	err = c.call(ctx, e, "tx", map[string]any{"hash": raw, "prove": false}, func(answer []byte) error {
		if r, err = parseTx(answer); err != nil {
			return err
		}
		if !strings.EqualFold(r.Hash, hash) {
			return fmt.Errorf("requested transaction %s, got %s", hash, r.Hash)
		}
		return nil
	})
	return r, err
}

// FoundTx is a transaction that a search found.
type FoundTx struct {
	TxResult
	Raw []byte
}

// LatestTxs returns the newest transactions, at most n, that match a tx_search query.
// ErrNoIndex means that indexing is disabled on the node.
func (c *Client) LatestTxs(ctx context.Context, e chain.Endpoint, query string, n int) (txs []FoundTx, err error) {
	err = c.call(ctx, e, "tx_search", map[string]any{
		"query": query, "prove": false, "page": "1", "per_page": fmt.Sprint(n), "order_by": "desc",
	}, func(raw []byte) error {
		txs, err = parseTxSearch(raw)
		return err
	})
	return txs, err
}

// Time returns the time of a height's block.
func (c *Client) Time(ctx context.Context, e chain.Endpoint, height int64) (time.Time, error) {
	h, err := c.commit(ctx, e, height)
	return h.time, err
}
