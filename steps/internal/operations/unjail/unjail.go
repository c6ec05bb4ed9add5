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

// Limits are the timeouts for the waits before and after the unjail transaction.
type Limits struct {
	JoinTimeout   step.Limit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for the validator to join the consensus set and sign"`
	SettleTimeout step.Limit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for a synced node and enough signing voting power before refusing to unjail"`
}

// Run carries out the plan that the plan step has recorded in the status.
func Run(ctx context.Context, s *step.Session, limits Limits) (step.Result, error) {
	recorded, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil || len(recorded.Changes) == 0 {
		return step.Result{Message: "the plan has no validator to unjail"}, err
	}
	message, err := Validator(ctx, s, recorded.Subject(s.Order), limits)
	return step.Result{Message: message}, err
}

// Validator unjails a validator if it is jailed, and waits until it signs. It returns a summary.
func Validator(ctx context.Context, s *step.Session, ordinal int, limits Limits) (message string, err error) {
	var stateBefore *census.Census
	batch, err := staking.NextBatch(ctx, s, limits.JoinTimeout, limits.SettleTimeout, func(observed *census.Census) (staking.Pick, error) {
		stateBefore = observed
		return pick(observed, ordinal), nil
	})
	if err != nil {
		return "", err
	}
	message = s.Order.Title(ordinal) + " is not jailed"
	if len(batch) > 0 {
		_, failed, err := staking.SendBatch(ctx, s, batch, staking.Move{
			Reason: "Unjailed", Done: "unjailed", Note: staking.NoteJoined,
			Send: func(ctx context.Context, sender *staking.Sender, validator census.Validator, validatorKeys keys.Validator) (chain.Receipt, error) {
				return sender.Unjail(ctx, validatorKeys, plan.Displacing(stateBefore, validator.Record.Power))
			},
		})
		if err := errors.Join(fault.ByOrdinal(failed), err); err != nil {
			return "", err
		}
		message = s.Order.Title(ordinal) + " is unjailed"
	}
	evidence, err := prove(ctx, s, ordinal, stateBefore.Height, limits.JoinTimeout)
	if err != nil {
		return "", err
	}
	message += ", and " + evidence
	s.Event(ctx, network.Normal, "Verified", message)
	return message, nil
}

// pickIfJailed selects the validator for an unjail transaction if it is jailed, and reports what that transaction must
// wait for. observed is a snapshot of the pods and the chain.
func pick(observed *census.Census, ordinal int) staking.Pick {
	validator := observed.Get(ordinal)
	// A node that fell behind before the jailing still reports its validator as bonded.
	synced, _ := observed.Synced(validator)
	mayBeJailed := validator.Record.Status == chain.Bonded && validator.Member == nil && !synced
	if validator.Record.Status != chain.Jailed && !mayBeJailed {
		return staking.Pick{}
	}
	next := staking.Pick{
		Left:    []census.Validator{*validator},
		May:     1,
		WaitFor: fault.Several(staking.Moving(observed)),
		Refusal: plan.RefuseUnsynced(observed, validator),
	}
	if next.Refusal == nil && !observed.Power.MayStake(validator.Record.Power) {
		next.Refusal = plan.RefuseStake(observed.Power, validator.Record.Power, ordinal, observed)
	}
	return next
}

// maxBlocksUntilEffect is the most blocks that a node needs to show the effect of an included transaction.
const effectBlocks = 4

// verifySigning waits until the validator has signed enough consecutive blocks above a height, and about as large a
// share of the blocks as the other validators. It returns a description of that evidence.
func prove(
	ctx context.Context, s *step.Session, ordinal int, aboveHeight int64, timeout step.Limit,
) (evidence string, err error) {
	requiredStreak, title := census.ProofBlocks(s.Network), s.Order.Title(ordinal)
	var initialHeight int64
	sample := &census.Trial{Above: aboveHeight} // collects the share of blocks that the validator signs
	description := "signatures of " + title
	err = s.WaitBlocks(ctx, description, timeout, 2*time.Second, func(ctx context.Context, liveness *step.Pulse) (step.Outcome, error) {
		observed, err := s.Take(ctx, census.Options{Wanted: s.Wanted, Subjects: []int{ordinal}, Next: liveness.Idle()})
		if err != nil {
			return step.Outcome{}, err
		}
		if initialHeight == 0 {
			initialHeight = observed.Height
		}
		validator := observed.Get(ordinal)
		sample.Address = validator.Identity.Address
		s.ObserveTrials(ctx, observed, []*census.Trial{sample})
		signed, remaining := observed.SignedSince(validator.Identity.Address, aboveHeight), sample.Lacks(requiredStreak)
		if signed < requiredStreak {
			remaining = fmt.Sprintf("to sign %s (%d so far)", observed.DescribeStreak(requiredStreak), signed)
		}
		switch synced, _ := observed.Synced(validator); {
		case validator.Record.Status != chain.Bonded && observed.Height >= initialHeight+effectBlocks:
			return step.Failed(refuseOutside(observed, validator)), nil
		case validator.Record.Status != chain.Bonded || validator.Member == nil:
			return step.Waitingf("%s to join the consensus set (%s)", title, validator.Record.Status), nil
		case sample.Shortfall() != "":
			return step.Failed(observed.RefuseFewBlocks(s.Network, *validator, sample)), nil
		case remaining != "" && observed.Next && synced: // the chain is idle, so there is no block yet that the validator could sign
			evidence = "is in the set of the next block; the chain produces blocks only for transactions"
			return step.Done(), nil
		}
		evidence = fmt.Sprintf("signed %s up to height %d", observed.DescribeStreak(requiredStreak), observed.Height-1)
		stillSampling := sample.Samples() && !liveness.HaltSuspected() && !liveness.Idle()
		return step.DoneIf(remaining == "", title+" "+remaining).WithProgress(stillSampling), nil
	})
	if step.Expired(err, description) {
		err = s.AskForSigners(err, []int{ordinal}) // advise the user to check the remote signer, if there is one
	}
	return evidence, err
}

// notInSetError returns the error for a validator that has not joined the consensus set after its unjailing.
func refuseOutside(observed *census.Census, validator *census.Validator) error {
	if validator.Record.Status == chain.Waiting {
		return fault.New(fault.TimedOut, "%s is no longer jailed, but does not sign", observed.Title(validator.Ordinal)).
			Because("its voting power of %d is too low for the full active set", validator.Record.Power).
			Hint("keep the node running; the validator joins as soon as it has enough delegations, or if you %s",
				remedy.RaiseMaxValidators.As("raise the chain's max_validators"))
	}
	return fault.New(fault.TimedOut, "%s is %s, and cannot join the consensus set", observed.Title(validator.Ordinal), validator.Record.Status).
		Hint("find the cause: %s", remedy.Doctor())
}
