// Package unjail checks, plans and executes the unjailing of a validator.
package unjail

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Limits bound the waits of an unjailing.
type Limits struct {
	JoinTimeout   step.Limit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for the validator to join the consensus set and sign"`
	SettleTimeout step.Limit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for a synced node and enough signing voting power before refusing to unjail"`
}

// Run carries out the recorded plan.
func Run(ctx context.Context, s *step.Session, limits Limits) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil || len(p.Changes) == 0 {
		return step.Result{Message: "the plan has no validator to unjail"}, err
	}
	message, err := Validator(ctx, s, p.Subject(s.Order), limits)
	return step.Result{Message: message}, err
}

// Validator unjails a validator if it is jailed, and waits until it signs. It returns a summary.
func Validator(ctx context.Context, s *step.Session, ordinal int, limits Limits) (message string, err error) {
	var before *census.Census
	batch, err := staking.NextBatch(ctx, s, limits.JoinTimeout, limits.SettleTimeout, func(c *census.Census) (staking.Pick, error) {
		before = c
		return pick(c, ordinal), nil
	})
	if err != nil {
		return "", err
	}
	message = s.Order.Title(ordinal) + " is not jailed"
	if len(batch) > 0 {
		_, failed, err := staking.SendBatch(ctx, s, batch, staking.Move{
			Reason: "Unjailed", Done: "unjailed", Note: staking.NoteJoined,
			Send: func(ctx context.Context, sender *staking.Sender, v census.Validator, k keys.Validator) (chain.Receipt, error) {
				return sender.Unjail(ctx, k, plan.Displacing(before, v.Record.Power))
			},
		})
		if err := errors.Join(fault.ByOrdinal(failed), err); err != nil {
			return "", err
		}
		message = s.Order.Title(ordinal) + " is unjailed"
	}
	proof, err := prove(ctx, s, ordinal, before.Height, limits.JoinTimeout)
	if err != nil {
		return "", err
	}
	message += ", and " + proof
	s.Event(ctx, network.Normal, "Verified", message)
	return message, nil
}

// pick selects the validator for an unjail transaction if it is jailed, and reports what that must wait for. c is a
// snapshot of the pods, the nodes and the chain.
func pick(c *census.Census, ordinal int) staking.Pick {
	v := c.Get(ordinal)
	// A node that fell behind before the jailing still reports its validator as bonded.
	synced, _ := c.Synced(v)
	outdated := v.Record.Status == chain.Bonded && v.Member == nil && !synced
	if v.Record.Status != chain.Jailed && !outdated {
		return staking.Pick{}
	}
	p := staking.Pick{Left: []census.Validator{*v}, May: 1, WaitFor: fault.Several(staking.Moving(c)), Refusal: plan.RefuseUnsynced(c, v)}
	if p.Refusal == nil && !c.Power.MayStake(v.Record.Power) {
		p.Refusal = plan.RefuseStake(c.Power, v.Record.Power, ordinal, c)
	}
	return p
}

// effectBlocks is an upper bound on the blocks that a node needs to show the effect of an included transaction.
const effectBlocks = 4

// prove waits until the validator has signed enough consecutive blocks above a height. It returns a description of
// that evidence.
func prove(ctx context.Context, s *step.Session, ordinal int, above int64, limit step.Limit) (proof string, err error) {
	need, title := census.ProofBlocks(s.Network), s.Order.Title(ordinal)
	var first int64
	trial := &census.Trial{Above: above}
	what := "signatures of " + title
	err = s.WaitBlocks(ctx, what, limit, 2*time.Second, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
		c, err := s.Take(ctx, census.Options{Wanted: s.Wanted, Subjects: []int{ordinal}, Next: pulse.Idle()})
		if err != nil {
			return step.Outcome{}, err
		}
		if first == 0 {
			first = c.Height
		}
		v := c.Get(ordinal)
		trial.Address = v.Identity.Address
		s.ObserveTrials(ctx, c, []*census.Trial{trial})
		signed, lacks := c.SignedSince(v.Identity.Address, above), trial.Lacks(need)
		if signed < need {
			lacks = fmt.Sprintf("to sign %s (%d so far)", c.DescribeStreak(need), signed)
		}
		switch synced, _ := c.Synced(v); {
		case v.Record.Status != chain.Bonded && c.Height >= first+effectBlocks:
			return step.Failed(refuseOutside(c, v)), nil
		case v.Record.Status != chain.Bonded || v.Member == nil:
			return step.Waitingf("%s to join the consensus set (%s)", title, v.Record.Status), nil
		case trial.Shortfall() != "":
			return step.Failed(c.RefuseFewBlocks(s.Network, *v, trial)), nil
		case lacks != "" && c.Next && synced:
			proof = "is in the set of the next block; the chain produces blocks only for transactions"
			return step.Done(), nil
		}
		proof = fmt.Sprintf("signed %s up to height %d", c.DescribeStreak(need), c.Height-1)
		samples := trial.Samples() && !pulse.HaltSuspected() && !pulse.Idle()
		return step.DoneIf(lacks == "", title+" "+lacks).WithProgress(samples), nil
	})
	if step.Expired(err, what) {
		err = s.AskForSigners(err, []int{ordinal})
	}
	return proof, err
}

// refuseOutside returns the error for a validator that has not joined the consensus set after its unjailing.
func refuseOutside(c *census.Census, v *census.Validator) error {
	if v.Record.Status == chain.Waiting {
		return fault.New(fault.TimedOut, "%s is no longer jailed, but does not sign", c.Title(v.Ordinal)).
			Because("its voting power of %d is too low for the full active set", v.Record.Power).
			Hint("keep the node running; the validator joins as soon as it has enough delegations, or if you %s",
				remedy.RaiseMaxValidators.As("raise the chain's max_validators"))
	}
	return fault.New(fault.TimedOut, "%s is %s, and cannot join the consensus set", c.Title(v.Ordinal), v.Record.Status).
		Hint("find the cause: %s", remedy.Doctor())
}
