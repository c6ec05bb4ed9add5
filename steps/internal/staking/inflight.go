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

// The final states that no adapter reports.
const (
	txEffective chain.TxState = "shown in the validator's record"
	txForgotten chain.TxState = "forgotten at a user's request"
	txDropped   chain.TxState = "in no mempool"
)

// outcome returns the state of a validator's in-flight transaction, which was broadcast but has no known result. A
// final state is returned only once the staking record is at least as recent, because the next decision is based on
// that record.
func outcome(ctx context.Context, s *step.Session, ordinal int) (chain.Outcome, error) {
	e := network.Entry(s.Network, ordinal)
	if strings.EqualFold(s.Network.Annotations[network.ForgetTxAnnotation], e.InFlight.Hash) {
		return chain.Outcome{State: txForgotten}, nil
	}
	tx, err := network.SentTx(e.InFlight)
	if err != nil {
		return chain.Outcome{}, err
	}
	o, err := s.Adapter.Outcome(ctx, tx)
	if err != nil {
		return chain.Outcome{}, err
	}
	r, err := s.Adapter.Record(ctx, chain.Identity{Operator: e.Operator, Address: e.Address})
	switch {
	case err != nil:
		return chain.Outcome{}, err
	case o.State != chain.TxPending && r.Height < o.Height:
		return chain.Outcome{}, fault.New(fault.Transient, "the staking record is from height %d, below height %d", r.Height, o.Height)
	case o.State == chain.TxPending && tx.Account == "" &&
		r.Height > tx.From && showsEffect(r, e.InFlight.Kind):
		o.State = txEffective
	}
	return o, nil
}

// showsEffect reports whether a staking record shows the effect of a transaction. It replaces the check of the
// account sequence on chains that have none. None of those chains supports key rotation.
func showsEffect(r chain.Record, kind v1alpha1.TxKind) bool {
	if kind == v1alpha1.TxUnstake {
		return !census.Validator{Record: r}.Staked()
	}
	return kind != v1alpha1.TxRotate && (r.Status == chain.Bonded || r.Status == chain.Waiting)
}

// settle removes a transaction with a known outcome from the validator's entry in status.roster.
func settle(ctx context.Context, s *step.Session, ordinal int, o chain.Outcome) error {
	tx, token := network.InFlight(s.Network, ordinal), max(s.Network.Status.Token, s.Network.Spec.Token)
	if s.Held != nil {
		token = s.Held.Token()
	}
	n, err := s.Store.UpdateStatus(ctx, token, func(n *v1alpha1.ValidatorNetwork) bool { return network.SettleTx(n, ordinal, tx.Hash) })
	if err != nil {
		return err
	}
	s.Network.Status.Roster = n.Status.Roster
	s.Event(ctx, network.Normal, "TransactionSettled", fmt.Sprintf("%s of an earlier run: %s", describe(s, ordinal, tx), o.State))
	return nil
}

func describe(s *step.Session, ordinal int, tx *v1alpha1.InFlightTx) string {
	return fmt.Sprintf("%s transaction %s of %s", tx.Kind, tx.Hash, s.Order.Name(ordinal))
}

// LearnOutcomes removes from status.roster the transactions that were included or can no longer be included. It does
// not wait: a transaction whose state is unknown stays. Without the lock, it writes with the last run's fencing
// token.
func LearnOutcomes(ctx context.Context, s *step.Session) error {
	for _, ordinal := range network.WithTxInFlight(s.Network) {
		if network.InFlight(s.Network, ordinal) == nil {
			continue
		}
		switch o, err := outcome(ctx, s, ordinal); {
		case fault.Is(err, fault.Transient): // no node responds, so further queries would only delay a repair
			s.Log.Warn("the outcome of a transaction is unknown", "validator", s.ID(ordinal), "error", err)
			return ctx.Err()
		case err == nil && o.State != chain.TxPending:
			if err := settle(ctx, s, ordinal, o); err != nil {
				return err
			}
		}
	}
	return nil
}

// AwaitInFlight waits until no transaction of an earlier run can be included any more. It refuses
// the run if a transaction without a timeout height stays pending, unless the run repeats it.
func AwaitInFlight(ctx context.Context, s *step.Session) error { return awaitAll(ctx, s, false) }

// AwaitInFlightUnlessHalted is AwaitInFlight for the plan step. It does not wait on a halted chain, which includes
// no transaction, and which this run may be about to repair. A resumed run waits, but is not refused, because its
// plan was accepted before.
func AwaitInFlightUnlessHalted(ctx context.Context, s *step.Session) error {
	return awaitAll(ctx, s, true)
}

func awaitAll(ctx context.Context, s *step.Session, planning bool) error {
	for _, ordinal := range network.WithTxInFlight(s.Network) {
		state, err := await(ctx, s, ordinal, planning)
		switch {
		case err != nil || state == halted:
			return err
		case state == overdue && !repeats(s, ordinal) && !(planning && s.Common.Resume):
			return RefusePending(s, ordinal)
		}
	}
	return nil
}

// AwaitTx waits for the outcome of one validator's transaction. It returns with the transaction
// still in the roster if that has no timeout height and is overdue.
func AwaitTx(ctx context.Context, s *step.Session, ordinal int) error {
	_, err := await(ctx, s, ordinal, false)
	return err
}

// RefusePending is the error for an overdue transaction without a timeout height.
func RefusePending(s *step.Session, ordinal int) error {
	tx := network.InFlight(s.Network, ordinal)
	return fault.New(fault.Refused, "%s may still take effect", describe(s, ordinal, tx)).
		Because("it is in no block up to height %d, and has no timeout height", tx.Until).
		Hint("%s", network.TxAdvice(s.Network, ordinal))
}

// waitResult is how the wait for a transaction has ended.
type waitResult int

const (
	settled waitResult = iota
	overdue
	halted
)

// lateBlocks allows for nodes that lag, and for their transaction index.
const lateBlocks = 10

func await(ctx context.Context, s *step.Session, ordinal int, unlessHalted bool) (end waitResult, err error) {
	tx := network.InFlight(s.Network, ordinal)
	if tx == nil {
		return settled, nil
	}
	what, limit := "the outcome of "+describe(s, ordinal, tx), step.Limit{Blocks: tx.Until - tx.Height + lateBlocks, Floor: time.Minute}
	var o chain.Outcome
	err = s.WaitBlocks(ctx, what, limit, poll, func(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
		o, err = outcome(ctx, s, ordinal)
		if err == nil && o.State != chain.TxPending {
			return step.Done(), nil
		}
		switch {
		case unlessHalted && (pulse.HaltSuspected() || pulse.Blocks() == 0 && isDown(ctx, s)):
			end = halted
		case err != nil:
			return step.Outcome{}, err
		case tx.Expires && pulse.Idle(): // a transaction in a mempool would cause a block
			o.State = txDropped
		case !tx.Expires && (o.Height >= tx.Until || pulse.Idle()):
			end = overdue
		default:
			return step.Waitingf("a block with it, or block %d", tx.Until), nil
		}
		return step.Done(), nil
	})
	switch {
	case err != nil && ctx.Err() == nil:
		return end, fault.Describe(err).Err(fault.CodeOf(err)).
			Hint("check the chain with %s, and %s; %s", remedy.Doctor(), remedy.Again, network.ForgetAdvice(s.Network, tx))
	case err != nil || end != settled:
		return end, err
	}
	return settled, settle(ctx, s, ordinal, o)
}

// isDown reports whether the chain is halted, or none of its nodes responds.
func isDown(ctx context.Context, s *step.Session) bool {
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	return errors.Is(err, census.ErrNoWitness) || err == nil && c.Halted()
}

// repeats reports whether the run asks for the same change as a validator's transaction in flight.
// It may then send that change again: the chain accepts it only once.
func repeats(s *step.Session, ordinal int) bool {
	op, wanted := operation.Of(s.Common.Operation), s.Wanted.Has(ordinal)
	named := slices.Contains(s.Common.Names, s.Order.Name(ordinal))
	joins := wanted && op.Stakes
	switch network.InFlight(s.Network, ordinal).Kind {
	case v1alpha1.TxStake:
		return joins
	case v1alpha1.TxUnstake:
		return !wanted && op.Unstakes
	case v1alpha1.TxUnjail:
		return joins || named && op.Unjails
	case v1alpha1.TxRotate:
		return named && op.RegistersKey
	}
	return false
}
