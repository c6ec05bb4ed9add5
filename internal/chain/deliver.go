package chain

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file broadcasts a signed transaction and waits until a block includes it. All chain adapters share this logic.

const (
	// rebroadcastAfter is the number of blocks after which a transaction that is not included yet is
	// broadcast again. The node that had it in its mempool may have restarted.
	rebroadcastAfter = 3
	// indexLagBlocks is how many blocks past InFlightTx.Until the search for a transaction continues,
	// because a node indexes a block after it commits the block.
	indexLagBlocks = 2
	// safetyCheckLifetime is how long the caller's checks stay valid. If an outage delays
	// a broadcast for longer, the checks are repeated.
	safetyCheckLifetime = 15 * time.Second
)

// Delivery is a signed transaction, with the adapter's functions to broadcast it and to find it.
type Delivery struct {
	InFlightTx
	// Broadcast sends the transaction to a node, always with the same bytes. A nil error means that the node
	// accepted the transaction. With an error, mayHaveSent reports that the node might have received it nevertheless.
	// Deliver broadcasts again after a retryable error. Any other error is a rejection by the chain.
	Broadcast func(endpoint Endpoint) (mayHaveSent bool, err error)
	// Find searches a node's blocks up to height for the transaction. A nil result means that the
	// transaction is not included yet.
	Find func(endpoint Endpoint, height int64) (*TxResult, error)
	// Backlog returns the number of transactions in a node's mempool. It is nil if the adapter cannot read that.
	Backlog func(endpoint Endpoint) (int64, error)
	// TimeoutOption is the entry of spec.chain.options that sets Until, or empty if there is none.
	TimeoutOption string
}

// TxResult is the final result of a transaction.
type TxResult struct {
	Height int64 // height of the block that includes the transaction
	Err    error // why the transaction failed, or was not included
}

// Deliver broadcasts a transaction and waits for its result. It tries the nodes in order, and broadcasts again if the
// transaction is not included after a few blocks. A rebroadcast is safe, because a chain executes the same bytes only
// once. Before every broadcast, Origin.CheckLock verifies that the caller still holds its lock. The error's message
// states whether the transaction may still be included.
func Deliver(ctx context.Context, nodes Nodes, delivery Delivery, origin Origin) (Receipt, error) {
	tx := pendingTx{Delivery: delivery, origin: origin, checkedAt: time.Now()}
	if origin.RecordTx != nil {
		if err := origin.RecordTx(ctx, delivery.InFlightTx); err != nil {
			return Receipt{}, fmt.Errorf("record transaction %s, which was not sent: %w", delivery.Hash, err)
		}
	}
	if origin.OnSending != nil {
		origin.OnSending(delivery.Hash)
	}
	err := pollChain(ctx, nodes, func(wait *waiter) (bool, error) {
		err := tx.poll(ctx, wait, origin.RecheckSafety)
		return tx.result != nil, err
	})
	if origin.OnSettled != nil && (tx.found || !tx.mayBeInMempool) {
		origin.OnSettled(tx.found)
	}
	switch {
	case tx.result == nil:
		return Receipt{}, tx.wrapError(err)
	case tx.result.Err != nil:
		return Receipt{}, tx.result.Err
	}
	return Receipt{Sent: true, Hash: delivery.Hash, Height: tx.result.Height}, nil
}

// pendingTx is the state of one call of Deliver.
type pendingTx struct {
	Delivery
	origin              Origin
	checkedAt           time.Time // when the caller's safety checks have last passed
	result              *TxResult // set when the wait is over
	attempted           bool      // Broadcast was called at least once
	found               bool      // Find has returned a result, so the transaction is no longer pending
	mayBeInMempool      bool      // a node has the transaction, or may have it
	nextBroadcastHeight int64     // no broadcast is sent to a node that is below this height
	lastErr             error     // why the last broadcast or search failed
}

// poll searches for the transaction, and broadcasts it if a broadcast is due. recheck repeats the caller's safety
// checks, and can be nil. It must succeed before a rebroadcast, and whenever the last checks have expired.
func (tx *pendingTx) poll(ctx context.Context, wait *waiter, recheck func(context.Context) error) error {
	if wait.queryWhetherIdle(ctx) {
		// The chain is waiting for a transaction, so its mempools are empty. If a node had accepted this transaction,
		// it no longer has it, and the next broadcast is due at once.
		tx.mayBeInMempool, tx.nextBroadcastHeight = false, 0
	}
	var height int64
	var needsRecheck bool
	err := wait.queryAndObserve(ctx, func(endpoint Endpoint, node Node) (err error) {
		height = node.Height
		if tx.attempted {
			tx.result, err = tx.Find(endpoint, height)
			tx.found = tx.result != nil
		}
		broadcastDue := height >= tx.nextBroadcastHeight && height < tx.Until
		if err != nil || tx.result != nil || !broadcastDue {
			return err
		}
		needsRecheck = (tx.nextBroadcastHeight > 0 || tx.checksHaveExpired()) && recheck != nil
		if needsRecheck {
			return nil
		}
		return tx.broadcast(ctx, endpoint, height)
	})
	switch {
	case needsRecheck:
		recheckErr := recheck(ctx)
		if recheckErr == nil {
			tx.checkedAt = time.Now()
			return tx.poll(ctx, wait, nil)
		}
		tx.lastErr = fmt.Errorf("it was not sent again: %w", recheckErr)
		tx.nextBroadcastHeight = height + 1
	case err != nil && !IsRetryable(err):
		return err
	case err != nil:
		// Every node has failed. Wait for the next block before another broadcast.
		tx.lastErr = err
		tx.nextBroadcastHeight = max(tx.nextBroadcastHeight, height+1)
	}
	if tx.result == nil && height >= tx.Until+indexLagBlocks {
		tx.result = &TxResult{Err: tx.giveUp(wait.lastNode)}
	}
	return err
}

func (tx *pendingTx) checksHaveExpired() bool {
	return tx.origin.RecheckSafety != nil && time.Since(tx.checkedAt) > safetyCheckLifetime
}

// broadcast sends the transaction to a node. If the caller has lost its lock, it ends the delivery instead.
func (tx *pendingTx) broadcast(ctx context.Context, endpoint Endpoint, height int64) error {
	if tx.origin.CheckLock != nil {
		if err := tx.origin.CheckLock(ctx); err != nil {
			tx.result = &TxResult{Err: tx.wrapError(err)}
			return nil
		}
	}
	if tx.checksHaveExpired() { // CheckLock waits through an outage of the API server; the next poll repeats the checks
		return nil
	}
	tx.attempted = true
	mayHaveSent, err := tx.Broadcast(endpoint)
	tx.mayBeInMempool = tx.mayBeInMempool || mayHaveSent || err == nil
	switch {
	case err == nil:
		tx.lastErr = nil
		tx.nextBroadcastHeight = height + rebroadcastAfter
	case tx.mayBeInMempool && !IsRetryable(err):
		// The rejection is not final, because another node may have the transaction in its mempool.
		tx.lastErr = err
		tx.nextBroadcastHeight = height + 1
		return nil
	}
	return err
}

// giveUp returns the error for a transaction that was not included by height Until. If Until is the transaction's
// timeout height, giveUp also clears mayBeInMempool, because no block can include the transaction any more.
func (tx *pendingTx) giveUp(endpoint Endpoint) error {
	err := fmt.Errorf("the transaction is in no block up to height %d", tx.Until)
	if tx.Expires {
		tx.mayBeInMempool = false
		err = fmt.Errorf("%w, and has expired", err)
	}
	if tx.lastErr != nil {
		err = fmt.Errorf("%w: %w", err, tx.lastErr)
	}
	timeout := fault.New(fault.TimedOut, "%w", err).WithAdvice("rerun the operation")
	// Fewer transactions than blocks cannot have filled those blocks.
	if backlog := tx.backlog(endpoint); backlog > 0 && backlog >= tx.Until-tx.From {
		advice := remedy.Wait.WithText("wait until the backlog has cleared").Advice()
		if tx.TimeoutOption != "" {
			advice = remedy.New("%s above the number of blocks that they fill, or %s", remedy.SetFieldTask("raise", "spec.chain.options."+tx.TimeoutOption), advice)
		}
		timeout = timeout.Because("%d transactions wait in a node's mempool", backlog).WithAdvice("%s; then %s", advice, remedy.RunCommandAgain)
	}
	return tx.wrapError(timeout)
}

// backlog returns the number of transactions in a node's mempool, or 0 if it is unknown.
func (tx *pendingTx) backlog(endpoint Endpoint) int64 {
	if tx.Backlog == nil {
		return 0
	}
	count, _ := tx.Backlog(endpoint) // the expiry is reported even without its likely cause
	return count
}

// wrapError wraps err in a message that states whether a block can still include the transaction.
func (tx *pendingTx) wrapError(err error) error {
	switch {
	case !tx.mayBeInMempool:
		return fmt.Errorf("send transaction %s: %w", tx.Hash, err)
	case tx.Expires:
		return fmt.Errorf("wait for transaction %s, which may still be included up to block %d: %w", tx.Hash, tx.Until, err)
	}
	return fmt.Errorf("wait for transaction %s, which may still be included in a block: %w", tx.Hash, err)
}

// IsDialError reports whether the connection could not be opened, so that the request certainly did not reach the
// node.
func IsDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}
