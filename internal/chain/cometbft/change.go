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
	// maxBlocks is how many blocks the adapter waits for a transaction to be included.
	maxBlocks = 21
	// maxZeros limits the leading zeros of a power, and so how often a validator can get the same power. See updateTx.
	maxZeros = 10000
	// maxPending is how many blocks the adapter waits for an earlier change of the validator.
	maxPending = 30
)

// change sets a validator's power, and waits until a block includes the transaction. Power 0 removes the validator.
func (a *Adapter) change(ctx context.Context, key ed25519.PublicKey, power int64, origin chain.Origin) (chain.Receipt, error) {
	address := keys.Address(key)
	lock, _ := a.validatorLocks.LoadOrStore(address, new(sync.Mutex))
	mu := lock.(*sync.Mutex) //nolint:forcetypeassert // nothing else is stored
	mu.Lock()
	defer mu.Unlock()
	var s changeState
	var tx []byte // nil until the change may be sent
	decide := func(ctx context.Context, e chain.Endpoint) (_ bool, err error) {
		s, err = a.checkChange(ctx, e, key, power)
		if err != nil || s.done || s.pending != "" {
			return s.done, err
		}
		next, err := a.unusedTx(ctx, e, key, power)
		if err != nil {
			return false, err
		}
		for _, other := range s.mempoolTxs {
			// An identical transaction is from an interrupted earlier attempt, and is no reason to wait.
			if !bytes.Equal(other, next) {
				s.pending = fmt.Sprintf("transaction %s for this validator is in a mempool", comet.Hash(other))
				return false, nil
			}
		}
		tx = next
		return true, nil
	}
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		_, err := decide(ctx, e)
		return err
	})
	if err == nil && s.pending != "" {
		err = a.AwaitBlock(ctx, maxPending, decide)
	}
	switch {
	case err != nil && s.pending != "":
		return chain.Receipt{}, fmt.Errorf("wait for an earlier change of validator %s (%s): %w", address, s.pending, err)
	case err != nil:
		return chain.Receipt{}, err
	case s.done:
		detail := fmt.Sprintf("validator %s already has voting power", address)
		if power == 0 {
			detail = fmt.Sprintf("validator %s has no voting power", address)
		}
		return chain.Receipt{Detail: detail}, nil
	case tx == nil:
		return chain.Receipt{}, fault.New(fault.TimedOut, "an earlier change of validator %s did not complete within %d blocks: %s",
			address, maxPending, s.pending).
			Hint("rerun the operation")
	}
	receipt, err := a.deliver(ctx, tx, s.height, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+comet.ChangeDelay, fmt.Sprintf("validator %s gets power %d", address, power)
	return receipt, nil
}

// deliver broadcasts a transaction, and waits for its result. No block below height includes the transaction.
func (a *Adapter) deliver(ctx context.Context, tx []byte, height int64, origin chain.Origin) (chain.Receipt, error) {
	sent := chain.InFlight{Hash: comet.Hash(tx), From: height - 1, Until: height + maxBlocks}
	refusal := func(r comet.CheckResult) error {
		return fault.New(fault.Chain, "the application rejected the transaction: code %d %s", r.Code, r.Log)
	}
	return chain.Deliver(ctx, a, chain.Delivery{
		InFlight: sent, Find: a.finder(ctx, sent),
		Broadcast: func(e chain.Endpoint) (bool, error) { return a.Broadcast(ctx, e, tx, refusal) },
	}, origin)
}

// finder returns the chain.Delivery.Find function for a transaction.
func (a *Adapter) finder(ctx context.Context, tx chain.InFlight) func(chain.Endpoint, int64) (*chain.TxResult, error) {
	scanned := tx.From
	return func(e chain.Endpoint, height int64) (*chain.TxResult, error) {
		result, err := a.FindTx(ctx, e, tx.Hash, &scanned, height)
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
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlight) (chain.Outcome, error) {
	return chain.OutcomeByHash(ctx, a, tx, a.finder(ctx, tx))
}

// unusedTx returns the variant of the update transaction with the fewest leading zeros that no block includes yet.
func (a *Adapter) unusedTx(ctx context.Context, e chain.Endpoint, key ed25519.PublicKey, power int64) ([]byte, error) {
	for zeros := range maxZeros {
		tx := updateTx(key, power, zeros)
		_, err := a.Tx(ctx, e, comet.Hash(tx))
		switch {
		case errors.Is(err, comet.ErrNoTx):
			return tx, nil
		case errors.Is(err, comet.ErrNoIndex):
			return nil, fault.New(fault.Config, "%w", err).
				Hint(`set tx_index.indexer = "kv" in the node's config.toml: Rollcall needs the index to find earlier transactions`)
		case err != nil:
			return nil, err
		}
	}
	return nil, fault.New(fault.Chain, "validator %s has already been given power %d the maximum of %d times",
		keys.Address(key), power, maxZeros).
		Hint("stake a different power")
}
