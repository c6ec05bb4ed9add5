package step

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file maintains status.transactions: the pending transactions that do not change the validator set, such as
// governance proposals and votes. They are recorded so that a retry does not send them twice. A recorded transaction
// delays only a command that would send it again: that command first waits for the result. A validator's pending
// staking transaction is handled elsewhere. It is recorded in status.roster, and other commands wait for it too.

// SendRecordedTransactions calls send with a chain.Origin that records each transaction in the status before its
// broadcast. send may use the Origin from several goroutines. The session must hold the lock. After a failure the
// records stay, so that AwaitTransactions can wait for their results.
func (s *Session) SendRecordedTransactions(ctx context.Context, kind v1alpha1.TxKind, send func(chain.Origin) error) error {
	writeSlot := make(chan struct{}, 1) // concurrent writes of the status would conflict
	origin := chain.Origin{Token: s.LockHold.Token(), Run: s.Common.RunUID, CheckLock: s.LockHold.Check}
	origin.RecordTx = func(ctx context.Context, tx chain.InFlightTx) error {
		writeSlot <- struct{}{}
		defer func() { <-writeSlot }()
		return s.recordTransaction(ctx, *network.ToStoredTx(kind, tx))
	}
	if err := send(origin); err != nil {
		return err
	}
	s.forgetTransactions(ctx, kind)
	return nil
}

// forgetTransactions removes the records of one kind. A failure is only logged. A leftover record merely costs one
// query later. Failing the step would be worse: if it has just submitted a governance proposal, it would end before it
// has sent the votes.
func (s *Session) forgetTransactions(ctx context.Context, kind v1alpha1.TxKind) {
	if _, err := s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		before := len(n.Status.Transactions)
		n.Status.Transactions = slices.DeleteFunc(n.Status.Transactions, func(tx v1alpha1.InFlightTx) bool { return tx.Kind == kind })
		return len(n.Status.Transactions) < before
	}); err != nil {
		s.Log.Warn("cannot remove the settled transactions from the status", "error", err)
	}
}

// recordTransaction adds a transaction to the status. It drops the records that have expired, and those of the same
// kind and account.
func (s *Session) recordTransaction(ctx context.Context, tx v1alpha1.InFlightTx) error {
	_, err := s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		obsolete := func(old v1alpha1.InFlightTx) bool {
			return old.Until < tx.Height || old.Kind == tx.Kind && old.Account == tx.Account
		}
		n.Status.Transactions = append(slices.DeleteFunc(n.Status.Transactions, obsolete), tx)
		return true
	})
	return err
}

// AwaitTransactions waits until each recorded transaction of a kind is included or has expired. The chain's state at
// the returned height reflects all of them; the height is 0 if none was recorded. The session must hold the lock.
func (s *Session) AwaitTransactions(ctx context.Context, kind v1alpha1.TxKind) (height int64, _ error) {
	const extraBlocks = 10 // how long to keep waiting after the transaction should have expired
	for _, stored := range s.Network.Status.Transactions {
		// Tests can disable the safety check "record-transactions", to show that a retry would then send a duplicate.
		if stored.Kind != kind || guardswitch.DisabledByTest("record-transactions") {
			continue
		}
		tx, err := network.FromStoredTx(&stored)
		if err != nil {
			return 0, err
		}
		limit := WaitLimit{Blocks: tx.Until - tx.From + extraBlocks, MinDuration: time.Minute}
		description := "the outcome of transaction " + tx.Hash
		err = s.WaitOnBlocks(ctx, description, limit, time.Second, func(ctx context.Context, _ *BlockMonitor) (PollResult, error) {
			result, err := s.Adapter.Outcome(ctx, tx)
			height = max(height, result.Height)
			return DoneIf(result.State != chain.TxPending, fmt.Sprintf("a block with it, or block %d", tx.Until)), err
		})
		if err != nil {
			return 0, err
		}
	}
	if height > 0 {
		s.forgetTransactions(ctx, kind)
	}
	return height, nil
}
