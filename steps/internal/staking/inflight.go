package staking

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file handles in-flight transactions: an earlier run has broadcast them, and has ended before it learned the
// result. They are stored in status.roster, the ValidatorNetwork's list of validators. A new run must wait for them,
// because they can still change the validator set.

// Further final states of a transaction. This package determines them; no chain adapter reports them.
const (
	txEffective chain.TxState = "shown in the validator's record"
	txForgotten chain.TxState = "forgotten at a user's request"
	txDropped   chain.TxState = "in no mempool"
)

// queryOutcome returns the state of a validator's in-flight transaction.
//
// The caller bases its next decision on the validator's staking record, which may come from a node that lags. For
// example, a stake is included at height 100, but the record is from height 99 and shows no stake. In such a case,
// queryOutcome returns a Transient error instead of the final state.
func queryOutcome(ctx context.Context, session *step.Session, ordinal int) (chain.TxOutcome, error) {
	entry := network.RosterEntryOf(session.Network, ordinal)
	if strings.EqualFold(session.Network.Annotations[network.ForgetTxAnnotation], entry.InFlight.Hash) {
		return chain.TxOutcome{State: txForgotten}, nil
	}
	tx, err := network.FromStoredTx(entry.InFlight)
	if err != nil {
		return chain.TxOutcome{}, err
	}
	result, err := session.Adapter.Outcome(ctx, tx)
	if err != nil {
		return chain.TxOutcome{}, err
	}
	record, err := session.Adapter.Record(ctx, chain.Identity{Operator: entry.Operator, Address: entry.Address})
	switch {
	case err != nil:
		return chain.TxOutcome{}, err
	case result.State != chain.TxPending && record.Height < result.Height:
		return chain.TxOutcome{}, fault.New(fault.Transient, "the staking record is from height %d, below height %d", record.Height, result.Height)
	case result.State == chain.TxPending && tx.Account == "" &&
		record.Height > tx.From && showsEffect(record, entry.InFlight.Kind):
		result.State = txEffective
	}
	return result, nil
}

// showsEffect reports whether a staking record shows the effect of a transaction. Normally the account's sequence
// number shows whether a transaction was included. This function is for chains that have no such number. It returns
// false for a key rotation, which none of those chains supports.
func showsEffect(record chain.StakingRecord, kind v1alpha1.TxKind) bool {
	if kind == v1alpha1.TxUnstake {
		return !census.Validator{StakingRecord: record}.IsStaked()
	}
	return kind != v1alpha1.TxRotate && (record.Status == chain.Bonded || record.Status == chain.Waiting)
}

// removeSettledTx removes a transaction with a known outcome from the validator's entry in status.roster.
func removeSettledTx(ctx context.Context, session *step.Session, ordinal int, result chain.TxOutcome) error {
	tx := network.InFlightTxOf(session.Network, ordinal)
	token := max(session.Network.Status.Token, session.Network.Spec.Token)
	if session.LockHold != nil {
		token = session.LockHold.Token()
	}
	vnet, err := session.Store.UpdateStatus(ctx, token, func(vnet *v1alpha1.ValidatorNetwork) bool {
		return network.ClearInFlightTx(vnet, ordinal, tx.Hash)
	})
	if err != nil {
		return err
	}
	session.Network.Status.Roster = vnet.Status.Roster
	session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventTransactionSettled, fmt.Sprintf("%s of an earlier run: %s", describeTx(session, ordinal, tx), result.State))
	return nil
}

func describeTx(session *step.Session, ordinal int, tx *v1alpha1.InFlightTx) string {
	return fmt.Sprintf("%s transaction %s of %s", tx.Kind, tx.Hash, session.Layout.Name(ordinal))
}

// RemoveSettledTxs removes from status.roster the transactions that were included or can no longer be included. It
// does not wait, so a transaction whose state is unknown stays. If the session does not hold the network's lock, the
// write carries the fencing token of the last run.
func RemoveSettledTxs(ctx context.Context, session *step.Session) error {
	for _, ordinal := range network.ValidatorsWithTxInFlight(session.Network) {
		if network.InFlightTxOf(session.Network, ordinal) == nil {
			continue
		}
		switch result, err := queryOutcome(ctx, session, ordinal); {
		case fault.HasCode(err, fault.Transient): // no node responds, so further queries would only delay a repair
			session.Log.Warn("the outcome of a transaction is unknown", "validator", session.LogID(ordinal), "error", err)
			return ctx.Err()
		case err == nil && result.State != chain.TxPending:
			if err := removeSettledTx(ctx, session, ordinal, result); err != nil {
				return err
			}
		}
	}
	return nil
}

// AwaitInFlight waits until no transaction of an earlier run can be included any more. A transaction without a timeout
// height can stay pending forever. If such a transaction is overdue, AwaitInFlight returns an error, unless this run
// asks for the same change.
func AwaitInFlight(ctx context.Context, session *step.Session) error {
	const planning = false
	return awaitAll(ctx, session, planning)
}

// AwaitInFlightUnlessHalted is AwaitInFlight for the step that plans a run. It differs in two ways:
//   - It does not wait on a halted chain. Such a chain includes no transaction, and this run may be about to repair it.
//   - If the run only resumes earlier work, an overdue transaction is not an error, because the plan for that work was
//     already accepted.
func AwaitInFlightUnlessHalted(ctx context.Context, session *step.Session) error {
	const planning = true
	return awaitAll(ctx, session, planning)
}

// awaitAll waits for each in-flight transaction. planning selects the rules of AwaitInFlightUnlessHalted.
func awaitAll(ctx context.Context, session *step.Session, planning bool) error {
	for _, ordinal := range network.ValidatorsWithTxInFlight(session.Network) {
		state, err := awaitOutcome(ctx, session, ordinal, planning)
		switch {
		case err != nil || state == waitHalted:
			return err
		case state == waitOverdue && !thisRunRepeatsTx(session, ordinal) && !(planning && session.Common.Resume):
			return PendingTxError(session, ordinal)
		}
	}
	return nil
}

// AwaitTx waits for the outcome of one validator's transaction. If the transaction has no timeout height and is
// overdue, AwaitTx returns nil and leaves it in status.roster.
func AwaitTx(ctx context.Context, session *step.Session, ordinal int) error {
	const unlessHalted = false
	_, err := awaitOutcome(ctx, session, ordinal, unlessHalted)
	return err
}

// PendingTxError is the error for an overdue transaction without a timeout height.
func PendingTxError(session *step.Session, ordinal int) error {
	tx := network.InFlightTxOf(session.Network, ordinal)
	return fault.New(fault.Refused, "%s may still take effect", describeTx(session, ordinal, tx)).
		Because("it is in no block up to height %d, and has no timeout height", tx.Until).
		WithAdvice("%s", network.PendingTxAdvice(session.Network, ordinal))
}

// waitResult is how the wait for a transaction has ended.
type waitResult int

const (
	waitSettled waitResult = iota // the transaction can no longer change anything
	waitOverdue                   // the transaction is late, but has no timeout height and may still be included
	waitHalted                    // the chain is halted
)

// graceBlocks is how many blocks the wait continues past a transaction's last expected height. It allows for nodes
// that lag, and for their transaction index.
const graceBlocks = 10

// awaitOutcome waits for a validator's in-flight transaction, and removes it from status.roster once its outcome is
// known. If unlessHalted is true, a halted chain ends the wait.
func awaitOutcome(ctx context.Context, session *step.Session, ordinal int, unlessHalted bool) (end waitResult, err error) {
	tx := network.InFlightTxOf(session.Network, ordinal)
	if tx == nil {
		return waitSettled, nil
	}
	description := "the outcome of " + describeTx(session, ordinal, tx)
	limit := step.WaitLimit{Blocks: tx.Until - tx.Height + graceBlocks, MinDuration: time.Minute}
	var result chain.TxOutcome
	err = session.WaitOnBlocks(ctx, description, limit, pollInterval,
		func(ctx context.Context, blockMonitor *step.BlockMonitor) (_ step.PollResult, err error) {
			result, err = queryOutcome(ctx, session, ordinal)
			if err == nil && result.State != chain.TxPending {
				return step.Done(), nil
			}
			switch {
			case unlessHalted && (blockMonitor.IsHaltSuspected() || blockMonitor.BlockCount() == 0 && isChainDown(ctx, session)):
				end = waitHalted
			case err != nil:
				return step.PollResult{}, err
			// An idle chain produces a block as soon as a mempool has a transaction. So no mempool has this transaction.
			case tx.Expires && blockMonitor.IsIdle():
				result.State = txDropped
			case !tx.Expires && (result.Height >= tx.Until || blockMonitor.IsIdle()):
				end = waitOverdue
			default:
				return step.Waitingf("a block with it, or block %d", tx.Until), nil
			}
			return step.Done(), nil
		})
	switch {
	case err != nil && ctx.Err() == nil:
		return end, fault.Describe(err).ToError(fault.CodeOf(err)).
			WithAdvice("check the chain with %s, and %s; %s", remedy.Doctor(), remedy.RunAgain, network.ForgetTxAdvice(session.Network, tx))
	case err != nil || end != waitSettled:
		return end, err
	}
	return waitSettled, removeSettledTx(ctx, session, ordinal, result)
}

// isChainDown reports whether the chain is halted, or none of its nodes responds.
func isChainDown(ctx context.Context, session *step.Session) bool {
	snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
	return errors.Is(err, census.ErrNoConsensusData) || err == nil && snapshot.IsHalted()
}

// thisRunRepeatsTx reports whether the run asks for the same change as a validator's transaction in flight.
// It may then send that change again: the chain accepts it only once.
func thisRunRepeatsTx(session *step.Session, ordinal int) bool {
	op, desired := operation.Get(session.Common.Operation), session.DesiredValidators.Has(ordinal)
	named := slices.Contains(session.Common.Names, session.Layout.Name(ordinal))
	joins := desired && op.Stakes
	switch network.InFlightTxOf(session.Network, ordinal).Kind {
	case v1alpha1.TxStake:
		return joins
	case v1alpha1.TxUnstake:
		return !desired && op.Unstakes
	case v1alpha1.TxUnjail:
		return joins || named && op.Unjails
	case v1alpha1.TxRotate:
		return named && op.RegistersKey
	}
	return false
}
