// Package unjail checks, plans and executes the unjailing of a validator.
package unjail

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Limits are the timeouts for the waits before and after the unjail transaction.
type Limits struct {
	JoinTimeout   step.WaitLimit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for the validator to join the consensus set and sign"`
	SettleTimeout step.WaitLimit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for a synced node and enough signing voting power before refusing to unjail"`
}

// Run carries out the plan that the plan step has recorded in the status.
func Run(ctx context.Context, s *step.Session, limits Limits) (step.Result, error) {
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil || len(recorded.Changes) == 0 {
		return step.Result{Message: "the plan has no validator to unjail"}, err
	}
	message, err := Validator(ctx, s, recorded.SubjectOrdinal(s.Layout), limits)
	return step.Result{Message: message}, err
}

// Validator unjails a validator if it is jailed, and waits until it signs. It returns a summary.
func Validator(ctx context.Context, s *step.Session, ordinal int, limits Limits) (message string, err error) {
	var stateBefore *census.Census
	batch, err := staking.NextBatch(ctx, s, limits.JoinTimeout, limits.SettleTimeout, func(observed *census.Census) (staking.BatchChoice, error) {
		stateBefore = observed
		return pickIfJailed(observed, ordinal), nil
	})
	if err != nil {
		return "", err
	}
	message = s.Layout.DisplayName(ordinal) + " is not jailed"
	if len(batch) > 0 {
		_, failed, err := staking.SendBatch(ctx, s, batch, staking.BatchAction{
			EventReason: v1alpha1.EventUnjailed, EventVerb: "unjailed", RecordReceipt: staking.RecordJoin,
			Send: func(ctx context.Context, sender *staking.Sender, validator census.Validator, validatorKeys keys.Validator) (chain.Receipt, error) {
				return sender.Unjail(ctx, validatorKeys, plan.DisplacementCheck(stateBefore, validator.StakingRecord.Power))
			},
		})
		if err := errors.Join(fault.JoinByOrdinal(failed), err); err != nil {
			return "", err
		}
		message = s.Layout.DisplayName(ordinal) + " is unjailed"
	}
	evidence, err := verifySigning(ctx, s, ordinal, stateBefore.Height, limits.JoinTimeout)
	if err != nil {
		return "", err
	}
	message += ", and " + evidence
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventVerified, message)
	return message, nil
}

// pickIfJailed selects the validator for an unjail transaction if it is jailed, and reports what that transaction must
// wait for. observed is a snapshot of the pods and the chain.
func pickIfJailed(observed *census.Census, ordinal int) staking.BatchChoice {
	validator := observed.Get(ordinal)
	// Suppose that the validator's node fell behind before the jailing. The node has not seen the jailing, and still
	// reports the validator as bonded, although the validator has left the consensus set. Such a validator is selected
	// too, so that the run waits until the node has synced.
	synced, _ := observed.IsSynced(validator)
	possiblyJailed := validator.StakingRecord.Status == chain.Bonded && validator.SetEntry == nil && !synced
	if validator.StakingRecord.Status != chain.Jailed && !possiblyJailed {
		return staking.BatchChoice{}
	}
	next := staking.BatchChoice{
		Remaining:  []census.Validator{*validator},
		BatchSize:  1,
		WaitReason: fault.JoinClauses(staking.DescribePendingChanges(observed)),
		Refusal:    plan.RequireSynced(observed, validator),
	}
	if next.Refusal == nil && !observed.Power.IsSafeToStake(validator.StakingRecord.Power) {
		next.Refusal = plan.UnsafeStakeError(observed.Power, validator.StakingRecord.Power, ordinal, observed)
	}
	return next
}

// maxBlocksUntilEffect is the maximum number of blocks until a chain node shows the effect of an included transaction.
const maxBlocksUntilEffect = 4

// verifySigning waits until the validator has signed enough consecutive blocks above a height, and about as large a
// share of the blocks as the other validators. It returns a description of that evidence.
func verifySigning(
	ctx context.Context, s *step.Session, ordinal int, aboveHeight int64, timeout step.WaitLimit,
) (evidence string, err error) {
	requiredStreak, displayName := census.RequiredSignedBlocks(s.Network), s.Layout.DisplayName(ordinal)
	var initialHeight int64
	sample := &census.Trial{CountAboveHeight: aboveHeight} // a Trial measures the share of blocks that the validator signs
	description := "signatures of " + displayName
	err = s.WaitOnBlocks(ctx, description, timeout, 2*time.Second, func(ctx context.Context, monitor *step.BlockMonitor) (step.PollResult, error) {
		observed, err := s.TakeCensus(ctx,
			census.Options{DesiredValidators: s.DesiredValidators, ChangingNodes: []int{ordinal}, UseNextBlockSet: monitor.IsIdle()})
		if err != nil {
			return step.PollResult{}, err
		}
		if initialHeight == 0 {
			initialHeight = observed.Height
		}
		validator := observed.Get(ordinal)
		sample.Address = validator.Identity.Address
		s.ObserveTrials(ctx, observed, []*census.Trial{sample})
		signed, unmetRequirement := observed.SigningStreakAbove(validator.Identity.Address, aboveHeight), sample.UnmetRequirement(requiredStreak)
		if signed < requiredStreak {
			unmetRequirement = fmt.Sprintf("to sign %s (%d so far)", observed.DescribeStreak(requiredStreak), signed)
		}
		switch synced, _ := observed.IsSynced(validator); {
		case validator.StakingRecord.Status != chain.Bonded && observed.Height >= initialHeight+maxBlocksUntilEffect:
			return step.Failed(notInSetError(observed, validator)), nil
		case validator.StakingRecord.Status != chain.Bonded || validator.SetEntry == nil:
			return step.Waitingf("%s to join the consensus set (%s)", displayName, validator.StakingRecord.Status), nil
		case sample.DescribeShortfall() != "":
			return step.Failed(observed.TooFewBlocksError(s.Network, *validator, sample)), nil
		case unmetRequirement != "" && observed.UsesNextBlockSet && synced: // the chain is idle, so there is no block yet that the validator could sign
			evidence = "is in the set of the next block; the chain produces blocks only for transactions"
			return step.Done(), nil
		}
		evidence = fmt.Sprintf("signed %s up to height %d", observed.DescribeStreak(requiredStreak), observed.Height-1)
		stillSampling := sample.NeedsMoreBlocks() && !monitor.IsHaltSuspected() && !monitor.IsIdle()
		return step.DoneIf(unmetRequirement == "", displayName+" "+unmetRequirement).WithProgress(stillSampling), nil
	})
	if step.IsWaitTimeout(err, description) {
		err = s.AddRemoteSignerAdvice(err, []int{ordinal}) // advise the user to check the remote signer, if there is one
	}
	return evidence, err
}

// notInSetError returns the error for a validator that has not joined the consensus set after its unjailing.
func notInSetError(observed *census.Census, validator *census.Validator) error {
	if validator.StakingRecord.Status == chain.Waiting {
		return fault.New(fault.TimedOut, "%s is no longer jailed, but does not sign", observed.DisplayName(validator.Ordinal)).
			Because("its voting power of %d is too low for the full active set", validator.StakingRecord.Power).
			WithAdvice("keep the node running; the validator joins as soon as it has enough delegations, or if you %s",
				remedy.RaiseMaxValidators.WithText("raise the chain's max_validators"))
	}
	return fault.New(fault.TimedOut, "%s is %s, and cannot join the consensus set", observed.DisplayName(validator.Ordinal), validator.StakingRecord.Status).
		WithAdvice("find the cause: %s", remedy.Doctor())
}
