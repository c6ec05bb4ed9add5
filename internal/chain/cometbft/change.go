package cometbft

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	// maxInclusionBlocks is how many blocks the adapter waits for a transaction to be included.
	maxInclusionBlocks = 21
	// maxLeadingZeros limits the leading zeros that updateTx puts before a power. Nodes reject a duplicate
	// transaction, so each repetition of a change adds a zero. The constant therefore limits how often a validator can
	// get the same power.
	maxLeadingZeros = 10000
	// maxEarlierChangeBlocks is how many blocks the adapter waits for an earlier change of the validator.
	maxEarlierChangeBlocks = 30
)

// changePower sets a validator's power, and waits until a block includes the transaction. Power 0 removes the validator.
func (a *Adapter) changePower(ctx context.Context, key ed25519.PublicKey, power int64, origin chain.Origin) (chain.Receipt, error) {
	address := keys.Address(key)
	lock, _ := a.validatorLocks.LoadOrStore(address, new(sync.Mutex))
	mu := lock.(*sync.Mutex) //nolint:forcetypeassert // nothing else is stored
	mu.Lock()
	defer mu.Unlock()
	var state changeState
	var tx []byte // nil until the change may be sent
	tryPrepare := func(ctx context.Context, endpoint chain.Endpoint) (_ bool, err error) {
		state, err = a.checkChange(ctx, endpoint, key, power)
		if err != nil || state.alreadyApplied || state.waitReason != "" {
			return state.alreadyApplied, err
		}
		candidate, err := a.unusedTx(ctx, endpoint, key, power)
		if err != nil {
			return false, err
		}
		for _, other := range state.mempoolTxs {
			// Wait for any other pending transaction of this validator. A transaction that equals candidate is only
			// left from an interrupted attempt at this same change.
			if !bytes.Equal(other, candidate) {
				state.waitReason = fmt.Sprintf("transaction %s for this validator is in a mempool", comet.TxHash(other))
				return false, nil
			}
		}
		tx = candidate
		return true, nil
	}
	err := a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		_, err := tryPrepare(ctx, endpoint)
		return err
	})
	if err == nil && state.waitReason != "" {
		err = a.AwaitBlock(ctx, maxEarlierChangeBlocks, tryPrepare)
	}
	switch {
	case err != nil && state.waitReason != "":
		return chain.Receipt{}, fmt.Errorf("wait for an earlier change of validator %s (%s): %w", address, state.waitReason, err)
	case err != nil:
		return chain.Receipt{}, err
	case state.alreadyApplied:
		detail := fmt.Sprintf("validator %s already has voting power", address)
		if power == 0 {
			detail = fmt.Sprintf("validator %s has no voting power", address)
		}
		return chain.Receipt{Detail: detail}, nil
	case tx == nil:
		return chain.Receipt{}, fault.New(fault.TimedOut, "an earlier change of validator %s did not complete within %d blocks: %s",
			address, maxEarlierChangeBlocks, state.waitReason).
			WithAdvice("rerun the operation")
	}
	receipt, err := a.deliver(ctx, tx, state.height, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+comet.ChangeDelay, fmt.Sprintf("validator %s gets power %d", address, power)
	return receipt, nil
}

// deliver broadcasts a transaction, and waits for its result. height is the chain's height when the transaction was
// prepared, so the search for it skips the earlier blocks.
func (a *Adapter) deliver(ctx context.Context, tx []byte, height int64, origin chain.Origin) (chain.Receipt, error) {
	sent := chain.InFlightTx{Hash: comet.TxHash(tx), From: height - 1, Until: height + maxInclusionBlocks}
	toError := func(check comet.CheckTxResult) error {
		return fault.New(fault.Chain, "the application rejected the transaction: code %d %s", check.Code, check.Log)
	}
	return chain.Deliver(ctx, a, chain.Delivery{
		InFlightTx: sent, Find: a.txFinder(ctx, sent),
		Broadcast: func(endpoint chain.Endpoint) (bool, error) { return a.Broadcast(ctx, endpoint, tx, toError) },
		Backlog:   func(endpoint chain.Endpoint) (int64, error) { return a.MempoolSize(ctx, endpoint) },
	}, origin)
}

// txFinder returns the function with which chain.Deliver searches a node for the transaction.
func (a *Adapter) txFinder(ctx context.Context, tx chain.InFlightTx) func(chain.Endpoint, int64) (*chain.TxResult, error) {
	scannedHeight := tx.From
	return func(endpoint chain.Endpoint, height int64) (*chain.TxResult, error) {
		result, err := a.FindTx(ctx, endpoint, tx.Hash, &scannedHeight, height)
		switch {
		case result == nil:
			return nil, err
		case result.Code != 0:
			err = fault.New(fault.Chain, "transaction %s failed in block %d: code %d %s", tx.Hash, result.Height, result.Code, result.Log)
		}
		return &chain.TxResult{Height: result.Height, Err: err}, nil
	}
}

// Outcome implements chain.Adapter. The transactions have neither a sequence nor a timeout height.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlightTx) (chain.TxOutcome, error) {
	return chain.OutcomeByHash(ctx, a, tx, a.txFinder(ctx, tx))
}

// unusedTx returns a transaction that sets the key's power, and that no block includes yet. Nodes reject a duplicate
// transaction, so if the same change was made before, unusedTx adds as few leading zeros to the power as it takes to
// make the bytes new.
func (a *Adapter) unusedTx(ctx context.Context, endpoint chain.Endpoint, key ed25519.PublicKey, power int64) ([]byte, error) {
	for zeros := range maxLeadingZeros {
		tx := updateTx(key, power, zeros)
		_, err := a.Tx(ctx, endpoint, comet.TxHash(tx))
		switch {
		case errors.Is(err, comet.ErrNoTx):
			return tx, nil
		case errors.Is(err, comet.ErrNoIndex):
			return nil, fault.New(fault.Config, "%w", err).
				WithAdvice(`set tx_index.indexer = "kv" in the node's config.toml: Rollcall needs the index to find earlier transactions`)
		case err != nil:
			return nil, err
		}
	}
	return nil, fault.New(fault.Chain, "validator %s has already been given power %d the maximum of %d times",
		keys.Address(key), power, maxLeadingZeros).
		WithAdvice("stake a different power")
}
