// Package unstake removes validators from the consensus set while their pods are still running.
//
// The step unstakes only validators of this network that are no longer desired. It unstakes in batches, and verifies
// that each batch has left the consensus set before it starts the next. A batch is small enough that the remaining
// validators keep a quorum, even if as many of them fail as the network is configured to tolerate. If the active set is
// full, validators that were waiting outside it take the free places; the step assumes that they will not sign.
//
// A validator without a stake gets no transaction. The user must confirm the removal of a validator with delegations of
// other accounts. With spec.keys.offline, the step handles one validator at a time, and exits with code 8 when it has
// prepared a transaction for the user to sign.
//
// The step does not stop pods. It does not verify the last batch; the verify-consensus step does.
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

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	AbandonDelegations bool           `split_words:"true" desc:"confirms the removal of validators with delegations of other accounts"`
	LeaveTimeout       step.WaitLimit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for an unstaked batch to leave the consensus set"`
	SettleTimeout      step.WaitLimit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for enough signing voting power before refusing to unstake"`
}

// Step is the unstake command.
var Step = step.New("unstake", "remove validators from the consensus set while their pods are still running", unstake, step.RequiresLock("nothing is unstaked"))

func unstake(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	withdrawalHeights := map[int]int64{}
	var observedHeight int64
	pickNext := func(observed *census.Census) (staking.BatchChoice, error) {
		leaving := plan.LeavingValidators(observed, s.DesiredValidators)
		if !cfg.AbandonDelegations { // an account may have delegated since the plan
			if err := s.ReadDelegations(ctx, observed, leaving); err != nil {
				return staking.BatchChoice{}, err
			}
			if err := plan.CheckDelegationsProtected(s.Network, observed, s.DesiredValidators); err != nil {
				return staking.BatchChoice{}, err
			}
		}
		// If the active set is full, find out which staked validators outside the set would take the places that become
		// free.
		if err := s.ReadWaitingValidators(ctx, observed, leaving); err != nil {
			return staking.BatchChoice{}, err
		}
		observedHeight = observed.Height
		return pickBatch(s.Network, observed, s.DesiredValidators, withdrawalHeights)
	}
	leave := staking.BatchAction{
		EventReason: v1alpha1.EventUnstaked, EventVerb: "unstaked",
		Send: func(ctx context.Context, sender *staking.Sender, _ census.Validator, validatorKeys keys.Validator) (chain.Receipt, error) {
			return sender.Transact(ctx, validatorKeys, v1alpha1.TxUnstake, func(origin chain.Origin) (chain.Receipt, error) {
				return s.Adapter.Unstake(ctx, chain.OperatorRequest{Keys: validatorKeys, Origin: origin})
			})
		},
		RecordReceipt: func(entry *v1alpha1.RosterEntry, receipt chain.Receipt) {
			withdrawalHeights[int(entry.Ordinal)] = max(observedHeight, receipt.Height)
			recordUnstaking(entry, receipt)
		},
	}
	unstakedCount, txCount := 0, 0
	for {
		batch, err := staking.NextBatch(ctx, s, cfg.LeaveTimeout, cfg.SettleTimeout, pickNext)
		if err != nil {
			return step.Result{}, err
		}
		if len(batch) == 0 {
			break
		}
		batchTxCount, failed, err := staking.SendBatch(ctx, s, batch, leave)
		if err := errors.Join(fault.JoinByOrdinal(failed), err); err != nil {
			return step.Result{}, err
		}
		unstakedCount, txCount = unstakedCount+len(batch), txCount+batchTxCount
	}
	msg := fmt.Sprintf("%s unstaked with %s", plan.CountNoun(unstakedCount, "validator"), plan.CountNoun(txCount, "transaction"))
	if unstakedCount == 0 {
		msg = "no departing validator has a stake; no transaction sent"
	}
	return step.Result{Message: msg, Outputs: map[string]string{"transactions": strconv.Itoa(txCount)}}, nil
}

// withdrawalDelay is the number of blocks after which every node's staking record shows a withdrawal.
const withdrawalDelay = 3

// pickBatch returns the validators to unstake, and how many of them fit in one batch.
//
// withdrawalHeights holds, by ordinal, the height at which this step has withdrawn each stake. Two kinds of validators
// still look staked after the withdrawal: a tombstoned validator, whose status never changes, and a validator that
// other delegations keep in the set. Without withdrawalHeights, the step would pick them again and again.
func pickBatch(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals, withdrawalHeights map[int]int64,
) (staking.BatchChoice, error) {
	leaving := slices.DeleteFunc(plan.LeavingValidators(observed, desired), func(validator census.Validator) bool {
		return validator.StakingRecord.Status == chain.Tombstoned && withdrawalHeights[validator.Ordinal] > 0
	})
	for _, validator := range leaving {
		switch withdrawnAt := withdrawalHeights[validator.Ordinal]; {
		case withdrawnAt == 0:
			// The stake has not been withdrawn yet.
		case observed.Height < withdrawnAt+withdrawalDelay:
			return staking.BatchChoice{Remaining: leaving,
				WaitReason: fmt.Sprintf("the chain to show that %s has left", observed.DisplayName(validator.Ordinal))}, nil
		default:
			return staking.BatchChoice{}, fault.New(fault.Refused, "%s is still %s, with voting power %d, %d blocks after its self-delegation was withdrawn",
				observed.DisplayName(validator.Ordinal), validator.StakingRecord.Status, validator.Power(), observed.Height-withdrawnAt).
				WithAdvice("if other delegations keep the validator in the set, ask the delegators to undelegate; if the chain updates its set later, run scale-down again then; keep the pod running until the validator has left")
		}
	}
	leaving = staking.LimitToOneIfOffline(vnet, leaving)
	if len(leaving) == 0 {
		return staking.BatchChoice{}, nil
	}
	if len(plan.RemainingPowers(observed, leaving)) == 0 {
		return staking.BatchChoice{}, fault.New(fault.Refused, "cannot unstake the last validator: the chain would halt permanently").
			WithAdvice("add another validator first: %s", remedy.ScaleN())
	}
	departure := plan.NewDeparture(vnet, observed, leaving)
	next := staking.BatchChoice{Remaining: leaving, BatchSize: departure.NextBatchSize(),
		WaitReason: fault.JoinClauses(staking.DescribePendingChanges(observed))}
	if next.BatchSize == 0 {
		next.Refusal = departure.RefusalError()
	}
	return next, nil
}

// recordUnstaking updates a validator's entry in status.roster after its stake was withdrawn.
func recordUnstaking(entry *v1alpha1.RosterEntry, receipt chain.Receipt) {
	entry.State = v1alpha1.BondState(chain.Unstaking)
	if receipt.Sent {
		entry.Tx, entry.LeftHeight, entry.ChangeRequested = receipt.Hash, receipt.Effective, false
	}
}
