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

// This file handles in-flight transactions: an earlier run (one execution of an operation) has broadcast them, and has
// ended before it learned the result. They are stored in status.roster, the ValidatorNetwork's list of validators. A
// new run must wait for them, because they can still change the validator set.

// These final states are determined in this package. No chain adapter reports them.
const (
	txEffective chain.TxState = "shown in the validator's record"
	txForgotten chain.TxState = "forgotten at a user's request"
	txDropped   chain.TxState = "in no mempool"
)

// queryOutcome returns the state of a validator's in-flight transaction. It returns a final state only once the
// validator's staking record is at least as recent as that state, because the caller's next decision is based on the
// staking record.
func outcome(ctx context.Context, session *step.Session, ordinal int) (chain.Outcome, error) {
	entry := network.Entry(session.Network, ordinal)
	if strings.EqualFold(session.Network.Annotations[network.ForgetTxAnnotation], entry.InFlight.Hash) {
		return chain.Outcome{State: txForgotten}, nil
	}
	tx, err := network.SentTx(entry.InFlight)
	if err != nil {
		return chain.Outcome{}, err
	}
	result, err := session.Adapter.Outcome(ctx, tx)
	if err != nil {
		return chain.Outcome{}, err
	}
	record, err := session.Adapter.Record(ctx, chain.Identity{Operator: entry.Operator, Address: entry.Address})
	switch {
	case err != nil:
		return chain.Outcome{}, err
	case result.State != chain.TxPending && record.Height < result.Height:
		return chain.Outcome{}, fault.New(fault.Transient, "the staking record is from height %d, below height %d", record.Height, result.Height)
	case result.State == chain.TxPending && tx.Account == "" &&
		record.Height > tx.From && showsEffect(record, entry.InFlight.Kind):
		result.State = txEffective
	}
	return result, nil
}

// showsEffect reports whether a staking record shows the effect of a transaction. It replaces the check of the
// account sequence on chains that have none. None of those chains supports key rotation.
func showsEffect(record chain.Record, kind v1alpha1.TxKind) bool {
	if kind == v1alpha1.TxUnstake {
		return !census.Validator{Record: record}.Staked()
	}
	return kind != v1alpha1.TxRotate && (record.Status == chain.Bonded || record.Status == chain.Waiting)
}

// removeSettledTx removes a transaction with a known outcome from the validator's entry in status.roster.
func settle(ctx context.Context, session *step.Session, ordinal int, result chain.Outcome) error {
	tx := network.InFlight(session.Network, ordinal)
	token := max(session.Network.Status.Token, session.Network.Spec.Token)
	if session.Held != nil {
		token = session.Held.Token()
	}
	vnet, err := session.Store.UpdateStatus(ctx, token, func(vnet *v1alpha1.ValidatorNetwork) bool {
		return network.SettleTx(vnet, ordinal, tx.Hash)
	})
	if err != nil {
		return err
	}
	session.Network.Status.Roster = vnet.Status.Roster
	session.Event(ctx, network.Normal, "TransactionSettled", fmt.Sprintf("%s of an earlier run: %s", describe(session, ordinal, tx), result.State))
	return nil
}

func describe(session *step.Session, ordinal int, tx *v1alpha1.InFlightTx) string {
	return fmt.Sprintf("%s transaction %s of %s", tx.Kind, tx.Hash, session.Order.Name(ordinal))
}

// RemoveSettledTxs removes from status.roster the transactions that were included or can no longer be included. It
// does not wait, so a transaction whose state is unknown stays. If the session does not hold the network's lock, the
// write carries the fencing token of the last run.
func LearnOutcomes(ctx context.Context, session *step.Session) error {
	for _, ordinal := range network.WithTxInFlight(session.Network) {
		if network.InFlight(session.Network, ordinal) == nil {
			continue
		}
		switch result, err := outcome(ctx, session, ordinal); {
		case fault.Is(err, fault.Transient): // no node responds, so further queries would only delay a repair
			session.Log.Warn("the outcome of a transaction is unknown", "validator", session.ID(ordinal), "error", err)
			return ctx.Err()
		case err == nil && result.State != chain.TxPending:
			if err := settle(ctx, session, ordinal, result); err != nil {
				return err
			}
		}
	}
	return nil
}

// AwaitInFlight waits until no transaction of an earlier run can be included any more. It returns an error if a
// transaction without a timeout height stays pending, unless this run asks for the same change.
func AwaitInFlight(ctx context.Context, session *step.Session) error {
	const planning = false
	return awaitAll(ctx, session, planning)
}

// AwaitInFlightUnlessHalted is AwaitInFlight for the step that plans a run. It does not wait on a halted chain,
// because such a chain includes no transaction, and this run may be about to repair it. A run that resumes earlier
// work waits, but does not fail on a pending transaction, because its plan was accepted before.
func AwaitInFlightUnlessHalted(ctx context.Context, session *step.Session) error {
	const planning = true
	return awaitAll(ctx, session, planning)
}

func awaitAll(ctx context.Context, session *step.Session, planning bool) error {
	for _, ordinal := range network.WithTxInFlight(session.Network) {
		state, err := await(ctx, session, ordinal, planning)
		switch {
		case err != nil || state == halted:
			return err
		case state == overdue && !repeats(session, ordinal) && !(planning && session.Common.Resume):
			return RefusePending(session, ordinal)
		}
	}
	return nil
}

// AwaitTx waits for the outcome of one validator's transaction. If the transaction has no timeout height and is
// overdue, AwaitTx returns nil and leaves it in status.roster.
func AwaitTx(ctx context.Context, session *step.Session, ordinal int) error {
	const unlessHalted = false
	_, err := await(ctx, session, ordinal, unlessHalted)
	return err
}

// PendingTxError is the error for an overdue transaction without a timeout height.
func RefusePending(session *step.Session, ordinal int) error {
	tx := network.InFlight(session.Network, ordinal)
	return fault.New(fault.Refused, "%s may still take effect", describe(session, ordinal, tx)).
		Because("it is in no block up to height %d, and has no timeout height", tx.Until).
		Hint("%s", network.TxAdvice(session.Network, ordinal))
}

// waitResult is how the wait for a transaction has ended.
type waitResult int

const (
	settled waitResult = iota // the transaction can no longer change anything
	overdue                   // the transaction is late, but has no timeout height and may still be included
	halted                    // the chain is halted
)

// graceBlocks is how many blocks the wait continues past a transaction's last expected height. It allows for nodes
// that lag, and for their transaction index.
const lateBlocks = 10

func await(ctx context.Context, session *step.Session, ordinal int, unlessHalted bool) (end waitResult, err error) {
	tx := network.InFlight(session.Network, ordinal)
	if tx == nil {
		return settled, nil
	}
	description := "the outcome of " + describe(session, ordinal, tx)
	limit := step.Limit{Blocks: tx.Until - tx.Height + lateBlocks, Floor: time.Minute}
	var result chain.Outcome
	err = session.WaitBlocks(ctx, description, limit, poll, func(ctx context.Context, progress *step.Pulse) (_ step.Outcome, err error) {
		result, err = outcome(ctx, session, ordinal)
		if err == nil && result.State != chain.TxPending {
			return step.Done(), nil
		}
		switch {
		case unlessHalted && (progress.HaltSuspected() || progress.Blocks() == 0 && isDown(ctx, session)):
			end = halted
		case err != nil:
			return step.Outcome{}, err
		case tx.Expires && progress.Idle(): // a transaction in a mempool would cause a block
			result.State = txDropped
		case !tx.Expires && (result.Height >= tx.Until || progress.Idle()):
			end = overdue
		default:
			return step.Waitingf("a block with it, or block %d", tx.Until), nil
		}
		return step.Done(), nil
	})
	switch {
	case err != nil && ctx.Err() == nil:
		return end, fault.Describe(err).Err(fault.CodeOf(err)).
			Hint("check the chain with %s, and %s; %s", remedy.Doctor(), remedy.Again, network.ForgetAdvice(session.Network, tx))
	case err != nil || end != settled:
		return end, err
	}
	return settled, settle(ctx, session, ordinal, result)
}

// isChainDown reports whether the chain is halted, or none of its nodes responds.
func isDown(ctx context.Context, session *step.Session) bool {
	snapshot, err := session.Take(ctx, census.Options{Wanted: session.Wanted})
	return errors.Is(err, census.ErrNoWitness) || err == nil && snapshot.Halted()
}

// runRepeatsTx reports whether the run asks for the same change as a validator's transaction in flight.
// It may then send that change again: the chain accepts it only once.
func repeats(session *step.Session, ordinal int) bool {
	op, desired := operation.Of(session.Common.Operation), session.Wanted.Has(ordinal)
	named := slices.Contains(session.Common.Names, session.Order.Name(ordinal))
	joins := desired && op.Stakes
	switch network.InFlight(session.Network, ordinal).Kind {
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
