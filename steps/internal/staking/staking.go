// Package staking sends the validators' transactions, with the operator key or signed offline, and changes the
// consensus set in batches.
//
// A batch is sent only after the previous batch has taken effect, and never to a halted chain. The caller chooses
// the validators: the package does not check that a batch keeps the quorum.
//
// Each transaction is recorded in the ValidatorNetwork's status.roster from before its broadcast until its outcome
// is known.
package staking

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// poll is how often the chain is checked when no block arrives.
const poll = 2 * time.Second

// Pick is a caller's choice of the next batch: the validators that still have to enter or leave the set, and what
// delays them.
type Pick struct {
	Left    []census.Validator
	May     int    // how many of them, in order, may form the next batch
	Refusal error  // why the batch would be empty
	WaitFor string // what must happen first; empty if nothing
}

// NextBatch waits until a batch of validators may enter or leave the set, and returns it. The batch is empty when no
// validator is left. pick chooses the batch at each poll, from a snapshot of the pods and the chain, and its error
// ends the wait. proven bounds the wait for the previous batch to take effect and sign. settle bounds the wait for a
// refusal to clear.
func NextBatch(
	ctx context.Context, s *step.Session, proven, settle step.Limit, pick func(*census.Census) (Pick, error),
) (batch []census.Validator, err error) {
	// The plan step has skipped this wait if the chain was halted.
	if err := AwaitInFlight(ctx, s); err != nil {
		return nil, err
	}
	start := time.Now()
	first := s.PassedHeight(start)
	var lag commitLag
	err = s.WaitBlocks(ctx, "the next batch", proven, poll, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
		c, err := s.Take(ctx, census.Options{Wanted: s.Wanted, Next: pulse.Idle()})
		if err != nil {
			return step.Outcome{}, err
		}
		p, err := pickConfirmed(c, pick)
		if err != nil || len(p.Left) == 0 {
			batch = nil
			return step.Done(), err
		}
		if first == 0 {
			first = c.Height
		}
		waited := time.Since(start)
		advances := c.Height > first || pulse.Blocks() > 0 || pulse.Idle() && allNodesResponded(c)
		switch {
		case p.WaitFor != "":
			return step.Waiting(p.WaitFor), nil
		case !advances && pulse.Ended() && waited >= settle.Floor:
			return step.Outcome{}, fault.New(fault.Refused, "the chain is halted: it has been at height %d for %s; %s",
				c.Height, waited.Round(time.Second), c.Power).
				Hint("%s", haltedHint)
		case !advances:
			return step.Waitingf("a block after height %d%s", c.Height, c.Takes(1)), nil
		case p.Refusal == nil && !pulse.Idle() && lag.pending(c):
			return step.Waiting("the commits to show whether " + c.Title(lag.ordinal) + " signs"), nil
		case p.Refusal == nil:
			batch = p.Left[:p.May]
			return step.Done(), nil
		case settle.Over(waited, pulse):
			return step.Outcome{}, p.Refusal
		}
		return step.Waiting(step.Quote(ctx, p.Refusal)), nil
	})
	return batch, err
}

// pickConfirmed calls pick again with only the voting power that has signed most recently, and so limits the batch
// to what that power allows. A shortfall only causes a wait: within a few blocks, the late validators either sign or
// count as stopped.
func pickConfirmed(c *census.Census, pick func(*census.Census) (Pick, error)) (Pick, error) {
	p, err := pick(c)
	confirmed := c.Confirmed()
	batchReady := err == nil && p.Refusal == nil && p.WaitFor == ""
	if batchReady && confirmed.Power != c.Power {
		p, err = pick(confirmed)
		if err == nil && p.Refusal != nil {
			p.WaitFor = "the next votes of the validators that were late"
		}
	}
	return p, err
}

// allNodesResponded reports whether the nodes of all of this network's validators in the set responded. On a chain
// that produces no empty blocks, that is the only evidence that a block can be produced.
func allNodesResponded(c *census.Census) bool {
	return !slices.ContainsFunc(c.Validators, func(v census.Validator) bool {
		return v.Member != nil && (v.Pod == nil || v.NodeErr != nil)
	})
}

// Moving describes the validators whose entry into the set, or exit from it, has not taken effect yet.
func Moving(c *census.Census) (names []string) {
	for _, v := range plan.Settling(c) {
		names = append(names, fmt.Sprintf("%s (%s) to enter or leave the consensus set", c.Title(v.Ordinal), v.Record.Status))
	}
	return names
}

// Move defines the transaction that SendBatch sends for each validator of a batch, and how it is reported.
type Move struct {
	// Send sends one validator's transaction, if it needs one.
	Send func(ctx context.Context, x *Sender, v census.Validator, k keys.Validator) (chain.Receipt, error)
	// Reason and Done are the event's reason and verb, such as Staked and staked.
	Reason, Done string
	// Note records a receipt in the validator's entry in status.roster.
	Note func(*v1alpha1.RosterEntry, chain.Receipt)
}

// SendBatch sends a batch's transactions concurrently, each from its validator's own account, and
// records the receipts. It returns the number of transactions and the errors by ordinal. err is a
// failure that concerns no single validator.
func SendBatch(ctx context.Context, s *step.Session, batch []census.Validator, m Move) (sent int, failed map[int]error, err error) {
	ordinals := make([]int, len(batch))
	for i, v := range batch {
		ordinals[i] = v.Ordinal
	}
	ks, err := s.KeysOrRecorded(ctx, ordinals)
	if err != nil {
		return 0, nil, err
	}
	var wg sync.WaitGroup
	x := NewSender(s, ordinals...)
	receipts, errs := make([]chain.Receipt, len(batch)), make([]error, len(batch))
	for i, v := range batch {
		wg.Go(func() { receipts[i], errs[i] = sendOne(ctx, x, m, v, ks[v.Ordinal]) })
	}
	wg.Wait()
	failed = map[int]error{}
	for i, v := range batch {
		r := receipts[i]
		if errs[i] != nil {
			failed[v.Ordinal] = fault.New(fault.CodeOf(errs[i]), "%s: %w", s.Order.Title(v.Ordinal), errs[i])
			continue
		}
		s.Log.Info(s.Order.Title(v.Ordinal)+" "+m.Done, "validator", s.ID(v.Ordinal), "sent", r.Sent, "tx", r.Hash, "height", r.Height, "detail", r.Detail)
		if r.Sent {
			sent++
			s.Event(ctx, network.Normal, m.Reason, fmt.Sprintf("%s %s: transaction %s in block %d", s.Order.Title(v.Ordinal), m.Done, r.Hash, r.Height))
		}
	}
	err = x.Close(ctx, func(n *v1alpha1.ValidatorNetwork) (changed bool) {
		for i, v := range batch {
			if errs[i] == nil {
				m.Note(network.Ensure(n, v.Ordinal), receipts[i])
				changed = true
			}
		}
		return changed
	})
	return sent, failed, err
}

func sendOne(ctx context.Context, x *Sender, m Move, v census.Validator, k keys.Validator) (chain.Receipt, error) {
	s := x.s
	if len(k.Consensus) == 0 {
		return chain.Receipt{}, fault.New(fault.Transient, "its cluster cannot be read, and the roster lacks its public key").
			Hint("%s when the cluster responds", remedy.CommandAgain)
	}
	k, err := Signer(ctx, s, withRecordedOperator(k, v))
	// The staking record does not show whether a tombstoned validator still has a stake. The adapter finds out whether
	// it needs the operator key.
	if err != nil && (v.Record.Status != chain.Tombstoned || !errors.Is(err, census.ErrNoOperatorKey)) {
		return chain.Receipt{}, err
	}
	id, err := s.Adapter.Identity(k)
	if err != nil {
		return chain.Receipt{}, err
	}
	if !strings.EqualFold(id.Address, v.Identity.Address) || v.Identity.Operator != "" && id.Operator != v.Identity.Operator {
		return chain.Receipt{}, fault.New(fault.Refused, "the keys in %s changed during the run: their address was %s and is now %s",
			k.Source, v.Identity.Address, id.Address).
			Hint("%s", remedy.CommandAgain)
	}
	return m.Send(ctx, x, v, k)
}

// withRecordedOperator adds the operator of the stake record to keys that have none.
func withRecordedOperator(k keys.Validator, v census.Validator) keys.Validator {
	if k.OperatorAddress == "" && len(k.Operator) == 0 {
		k.OperatorAddress = v.Record.Operator
	}
	return k
}

var haltedHint = remedy.New("restore the pods that were stopped last; no transaction is sent to a halted chain; find the cause with: %s", remedy.Doctor())

// RefuseHalted refuses a dry run on a halted chain, as a real run would be refused after its wait for a block. It
// accepts a plan that starts pods, because they may resume the chain.
func RefuseHalted(s *step.Session, c *census.Census, p *plan.Plan) error {
	if s.Held != nil || !c.Halted() || len(p.Changes) == 0 || len(p.Added) > 0 {
		return nil
	}
	return fault.New(fault.Refused, "the chain is halted at height %d", c.Height).Hint("%s", haltedHint)
}
