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

// outcome returns the state of a validator's transaction in flight. A state is final only once the
// staking record, on which the next decision rests, is as recent.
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
	case o.State == chain.TxPending && tx.Account == "" && r.Height > tx.From && shows(r, e.InFlight.Kind):
		o.State = txEffective
	}
	return o, nil
}

// shows reports whether a record has the effect of a transaction. It stands in for the sequence
// on chains without one, none of which rotates keys.
func shows(r chain.Record, kind v1alpha1.TxKind) bool {
	if kind == v1alpha1.TxUnstake {
		return !census.Validator{Record: r}.Staked()
	}
	return kind != v1alpha1.TxRotate && (r.Status == chain.Bonded || r.Status == chain.Waiting)
}

// settle removes a transaction from the roster.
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

// LearnOutcomes removes the transactions that can no longer be included from the roster. It does
// not wait: a transaction whose state is unknown stays. Without the lock, it writes with the last
// run's token.
func LearnOutcomes(ctx context.Context, s *step.Session) error {
	for _, ordinal := range network.WithTxInFlight(s.Network) {
		if network.InFlight(s.Network, ordinal) == nil {
			continue
		}
		switch o, err := outcome(ctx, s, ordinal); {
		case fault.Is(err, fault.Transient): // no node responds, so the others would only delay a remedy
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

// AwaitInFlightUnlessHalted is AwaitInFlight for a plan. A halted chain includes no transaction, and
// the run may be its remedy. A resumed run waits, but is not refused: its work was accepted before.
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

// ending is how the wait for a transaction has ended.
type ending int

const (
	settled ending = iota
	overdue
	halted
)

// lateBlocks allows for nodes that lag, and for their transaction index.
const lateBlocks = 10

func await(ctx context.Context, s *step.Session, ordinal int, unlessHalted bool) (end ending, err error) {
	tx := network.InFlight(s.Network, ordinal)
	if tx == nil {
		return settled, nil
	}
	what, limit := "the outcome of "+describe(s, ordinal, tx), step.Limit{Blocks: tx.Until - tx.Height + lateBlocks, Floor: time.Minute}
	var o chain.Outcome
	err = s.WaitBlocks(ctx, what, limit, poll, func(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
		if o, err = outcome(ctx, s, ordinal); err == nil && o.State != chain.TxPending {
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
