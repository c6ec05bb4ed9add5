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

// TxHash returns the CometBFT hash of a transaction, in uppercase hex.
func TxHash(tx []byte) string {
	sum := sha256.Sum256(tx)
	return strings.ToUpper(hex.EncodeToString(sum[:]))
}

// ABCIQuery queries the application; height 0 selects its latest state. If the application rejects
// the query, the result has a nonzero Code, and the error is nil.
func (c *Client) ABCIQuery(ctx context.Context, endpoint chain.Endpoint, path string, data []byte, height int64) (result QueryResult, err error) {
	err = c.retryIfThirdParty(ctx, endpoint, ErrFutureHeight, func() (err error) {
		result, err = c.abciQuery(ctx, endpoint, path, data, height)
		// A third-party node may be behind a load balancer. If the query has reached a backend that does not have the
		// height yet, a retry can succeed.
		inFuture := result.Code != 0 && strings.Contains(result.Log, "height in the future")
		if err == nil && inFuture && c.isThirdParty(endpoint) {
			return fault.New(fault.Transient, "query %s for %s at height %d", endpoint, path, height).Wrap(ErrFutureHeight)
		}
		return err
	})
	return result, err
}

func (c *Client) abciQuery(ctx context.Context, endpoint chain.Endpoint, path string, data []byte, height int64) (result QueryResult, err error) {
	err = c.call(ctx, endpoint, "abci_query", map[string]any{
		"path": path, "data": hex.EncodeToString(data), "height": fmt.Sprint(height), "prove": false,
	}, func(raw []byte) error {
		result, err = parseQuery(raw)
		return err
	})
	return result, err
}

// BroadcastTxSync submits a transaction to a node's mempool, and returns the result of CheckTx.
// ErrInCache means that the node has already seen the transaction.
func (c *Client) BroadcastTxSync(ctx context.Context, endpoint chain.Endpoint, tx []byte) (result CheckTxResult, err error) {
	err = c.call(ctx, endpoint, "broadcast_tx_sync", map[string]any{"tx": tx}, func(raw []byte) error {
		if result, err = parseBroadcast(raw); err != nil {
			return err
		}
		if want := TxHash(tx); result.Hash != want {
			return fmt.Errorf("sent transaction %s, got %s", want, result.Hash)
		}
		return nil
	})
	return result, err
}

// UnconfirmedTxs returns transactions that wait in the node's mempool, at most
// 100 of them.
func (c *Client) UnconfirmedTxs(ctx context.Context, endpoint chain.Endpoint) (txs [][]byte, err error) {
	err = c.call(ctx, endpoint, "unconfirmed_txs", map[string]any{"limit": fmt.Sprint(perPage)}, func(raw []byte) error {
		txs, _, err = parseUnconfirmed(raw)
		return err
	})
	return txs, err
}

// MempoolSize returns the number of transactions in the node's mempool.
func (c *Client) MempoolSize(ctx context.Context, endpoint chain.Endpoint) (size int64, err error) {
	err = c.call(ctx, endpoint, "unconfirmed_txs", map[string]any{"limit": "1"}, func(raw []byte) error {
		_, size, err = parseUnconfirmed(raw)
		return err
	})
	return size, err
}

// Tx returns a transaction's result from the node's index. ErrNoTx means that the transaction is not
// indexed; the index lags a block by some milliseconds. ErrNoIndex means that indexing is disabled.
func (c *Client) Tx(ctx context.Context, endpoint chain.Endpoint, hash string) (result TxResult, err error) {
	raw, err := hex.DecodeString(hash)
	if err != nil || len(raw) != sha256.Size {
		return TxResult{}, fmt.Errorf("look up transaction: %q is not a hash", fault.Truncate(hash, maxQuotedLength))
	}
	err = c.call(ctx, endpoint, "tx", map[string]any{"hash": raw, "prove": false}, func(response []byte) error {
		if result, err = parseTx(response); err != nil {
			return err
		}
		if !strings.EqualFold(result.Hash, hash) {
			return fmt.Errorf("requested transaction %s, got %s", hash, result.Hash)
		}
		return nil
	})
	return result, err
}

// FoundTx is a transaction that a search found.
type FoundTx struct {
	TxResult
	Raw []byte
}

// LatestTxs returns the newest transactions, at most limit, that match a tx_search query. ErrNoIndex means that
// indexing is disabled on the node.
func (c *Client) LatestTxs(ctx context.Context, endpoint chain.Endpoint, query string, limit int) (txs []FoundTx, err error) {
	err = c.call(ctx, endpoint, "tx_search", map[string]any{
		"query": query, "prove": false, "page": "1", "per_page": fmt.Sprint(limit), "order_by": "desc",
	}, func(raw []byte) error {
		txs, err = parseTxSearch(raw)
		return err
	})
	return txs, err
}

// BlockTime returns the time of a height's block.
func (c *Client) BlockTime(ctx context.Context, endpoint chain.Endpoint, height int64) (time.Time, error) {
	header, err := c.querySignedHeader(ctx, endpoint, height)
	return header.time, err
}
