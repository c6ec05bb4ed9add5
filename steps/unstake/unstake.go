// Package unstake removes validators from the consensus set while their pods are still running.
//
// The step unstakes only validators of this network that are no longer desired. It unstakes in
// batches after which the remaining validators keep a quorum with the fault budget to spare, and
// verifies that each batch has left the consensus set before it starts the next. In a full active
// set, the waiting validators that take the free places count as not signing. A validator
// without a stake gets no transaction. With spec.safety.protectDelegations, the run must confirm
// the removal. With spec.keys.offline, the step handles one validator at a time, and exits with
// code 8 when it has prepared a transaction.
//
// It does not stop pods. It does not verify the last batch; verify-consensus does.
package unstake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Config of the step.
type Config struct {
	step.Common
	AbandonDelegations bool       `split_words:"true" desc:"confirms a removal in a network with spec.safety.protectDelegations"`
	LeaveTimeout       step.Limit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for an unstaked batch to leave the consensus set"`
	SettleTimeout      step.Limit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for enough signing voting power before refusing to unstake"`
}

// Step is unstake.
var Step = step.New("unstake", "remove validators from the consensus set while their pods are still running", unstake, step.UnderLock("nothing is unstaked"))

func unstake(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	withdrawn := map[int]int64{}
	var height int64
	choose := func(found *census.Census) (staking.Pick, error) {
		if err := plan.ProtectDelegations(s.Network, found, s.Wanted, c.AbandonDelegations); err != nil {
			return staking.Pick{}, err
		}
		if err := s.ReadSuccessors(ctx, found, plan.Leaving(found, s.Wanted)); err != nil {
			return staking.Pick{}, err
		}
		height = found.Height
		return pick(s.Network, found, s.Wanted, withdrawn)
	}
	leave := staking.Move{
		Reason: "Unstaked", Done: "unstaked",
		Send: func(ctx context.Context, x *staking.Sender, _ census.Validator, k keys.Validator) (chain.Receipt, error) {
			return x.Transact(ctx, k, v1alpha1.TxUnstake, func(origin chain.Origin) (chain.Receipt, error) {
				return s.Adapter.Unstake(ctx, chain.UnstakeRequest{Keys: k, Origin: origin})
			})
		},
		Note: func(e *v1alpha1.RosterEntry, r chain.Receipt) {
			withdrawn[int(e.Ordinal)] = max(height, r.Height)
			noteLeft(e, r)
		},
	}
	left, sent := 0, 0
	for {
		batch, err := staking.NextBatch(ctx, s, c.LeaveTimeout, c.SettleTimeout, choose)
		if err != nil {
			return step.Result{}, err
		}
		if len(batch) == 0 {
			break
		}
		txs, failed, err := staking.SendBatch(ctx, s, batch, leave)
		if err := errors.Join(fault.ByOrdinal(failed), err); err != nil {
			return step.Result{}, err
		}
		left, sent = left+len(batch), sent+txs
	}
	msg := fmt.Sprintf("%s unstaked with %s", plan.Count(left, "validator"), plan.Count(sent, "transaction"))
	if left == 0 {
		msg = "no departing validator has a stake; no transaction sent"
	}
	return step.Result{Message: msg, Outputs: map[string]string{"transactions": strconv.Itoa(sent)}}, nil
}

// withdrawalDelay is the number of blocks after which every node's staking record shows a withdrawal.
const withdrawalDelay = 3

// pick returns the validators to unstake, and how many of them fit in one batch. withdrawn holds the heights at
// which this step has withdrawn each stake. It prevents endless withdrawals for a tombstoned validator, whose status
// never changes, and for a validator that other delegations keep in the set.
func pick(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals, withdrawn map[int]int64) (staking.Pick, error) {
	leaving := slices.DeleteFunc(plan.Leaving(c, wanted), func(v census.Validator) bool {
		return v.Record.Status == chain.Tombstoned && withdrawn[v.Ordinal] > 0
	})
	for _, v := range leaving {
		switch at := withdrawn[v.Ordinal]; {
		case at == 0:
		case c.Height < at+withdrawalDelay:
			return staking.Pick{Left: leaving, WaitFor: fmt.Sprintf("the chain to show that %s has left", c.Title(v.Ordinal))}, nil
		default:
			return staking.Pick{}, fault.New(fault.Refused, "%s is still %s, with voting power %d, %d blocks after its self-delegation was withdrawn", c.Title(v.Ordinal), v.Record.Status, v.Power(), c.Height-at).
				Hint("if other delegations keep the validator in the set, ask the delegators to undelegate; if the chain updates its set later, run scale-down again then; keep the pod running until the validator has left")
		}
	}
	leaving = staking.OneIfOffline(n, leaving)
	if len(leaving) == 0 {
		return staking.Pick{}, nil
	}
	if len(plan.Remaining(c, leaving)) == 0 {
		return staking.Pick{}, fault.New(fault.Refused, "cannot unstake the last validator: the chain would halt permanently").
			Hint("add another validator first: %s", remedy.ScaleN())
	}
	departure := plan.Depart(n, c, leaving)
	p := staking.Pick{Left: leaving, May: departure.Batch(), WaitFor: fault.Several(staking.Moving(c))}
	if p.May == 0 {
		p.Refusal = departure.Refusal()
	}
	return p, nil
}

func noteLeft(e *v1alpha1.RosterEntry, r chain.Receipt) {
	e.State = v1alpha1.BondState(chain.Unstaking)
	if r.Sent {
		e.Tx, e.LeftHeight = r.Hash, r.Effective
	}
}
