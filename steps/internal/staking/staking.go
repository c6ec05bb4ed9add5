// Package staking sends the validators' transactions, with the operator key or signed offline, and changes the
// consensus set in batches.
//
// A batch is sent only after the previous batch has taken effect, and never to a halted chain. The caller chooses the
// validators: the package does not check that a batch keeps the quorum.
//
// Each transaction is recorded in status.roster, the ValidatorNetwork's list of validators, from before its broadcast
// until its outcome is known.
//
// A run is one execution of an operation, such as a scale-up. A snapshot (census.Census) is the observed state of the
// pods and the chain at one moment.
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
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// pollInterval is how often the chain is checked when no block arrives.
const pollInterval = 2 * time.Second

// BatchChoice is a caller's choice of the next batch, or the reason why there is no batch yet.
type BatchChoice struct {
	Remaining  []census.Validator // the validators that still have to enter or leave the set
	BatchSize  int                // how many of Remaining, in order, may form the next batch
	Refusal    error              // why the batch would be empty
	WaitReason string             // what must happen first; empty if nothing
}

// NextBatch waits until a batch of validators may enter or leave the set, and returns the batch. The batch is empty
// when no validator remains.
//
// choose selects the batch at each poll, and an error from it ends the wait. previousBatchLimit bounds the wait for
// the previous batch to take effect and sign. refusalLimit bounds the wait for a BatchChoice.Refusal to clear.
func NextBatch(
	ctx context.Context, session *step.Session, previousBatchLimit, refusalLimit step.WaitLimit, choose func(*census.Census) (BatchChoice, error),
) (batch []census.Validator, err error) {
	// Wait for the transactions of earlier runs. The plan step normally does that, but not if the chain was halted.
	if err := AwaitInFlight(ctx, session); err != nil {
		return nil, err
	}
	start := time.Now()
	startHeight := session.RecentHeight(start)
	var lag commitLag
	err = session.WaitOnBlocks(ctx, "the next batch", previousBatchLimit, pollInterval,
		func(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
			snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators, UseNextBlockSet: blockMonitor.IsIdle()})
			if err != nil {
				return step.PollResult{}, err
			}
			choice, err := chooseWithConfirmedPower(snapshot, choose)
			if err != nil || len(choice.Remaining) == 0 {
				batch = nil
				return step.Done(), err
			}
			if startHeight == 0 {
				startHeight = snapshot.Height
			}
			waited := time.Since(start)
			chainAdvances := snapshot.Height > startHeight || blockMonitor.BlockCount() > 0 || blockMonitor.IsIdle() && allNodesResponded(snapshot)
			switch {
			case choice.WaitReason != "":
				return step.Waiting(choice.WaitReason), nil
			case !chainAdvances && blockMonitor.ExpectsNoMoreBlocks() && waited >= refusalLimit.MinDuration:
				return step.PollResult{}, fault.New(fault.Refused, "the chain is halted: it has been at height %d for %s; %s",
					snapshot.Height, waited.Round(time.Second), snapshot.Power).
					WithAdvice("%s", haltedAdvice)
			case !chainAdvances:
				return step.Waitingf("a block after height %d%s", snapshot.Height, snapshot.WaitEstimateSuffix(1)), nil
			case choice.Refusal == nil && !blockMonitor.IsIdle() && lag.mustWait(snapshot):
				return step.Waiting("the commits to show whether " + snapshot.DisplayName(lag.ordinal) + " signs"), nil
			case choice.Refusal == nil:
				batch = choice.Remaining[:choice.BatchSize]
				return step.Done(), nil
			case refusalLimit.IsReached(waited, blockMonitor):
				return step.PollResult{}, choice.Refusal
			}
			return step.Waiting(step.QuoteError(ctx, choice.Refusal)), nil
		})
	return batch, err
}

// chooseWithConfirmedPower calls choose, and guards against validators whose votes are often late.
//
// Such a validator is often missing from a commit although it works. So when it really stops, it still counts as
// signing for a few blocks, and a batch could rely on power that is gone. If such a validator is missing from the last
// commits, this function therefore calls choose again without its power, which can make the batch smaller. If that
// second call refuses the batch, the result is a wait and not a failure, because the next few blocks show whether the
// validator has stopped.
func chooseWithConfirmedPower(snapshot *census.Census, choose func(*census.Census) (BatchChoice, error)) (BatchChoice, error) {
	choice, err := choose(snapshot)
	confirmed := snapshot.WithConfirmedPower()
	batchReady := err == nil && choice.Refusal == nil && choice.WaitReason == ""
	if batchReady && confirmed.Power != snapshot.Power {
		choice, err = choose(confirmed)
		if err == nil && choice.Refusal != nil {
			choice.WaitReason = "the next votes of the validators that were late"
		}
	}
	return choice, err
}

// allNodesResponded reports whether each of this network's validators in the set has a node that responded. On a chain
// that produces no empty blocks, that is the only evidence that a block can be produced.
func allNodesResponded(snapshot *census.Census) bool {
	return !slices.ContainsFunc(snapshot.Validators, func(validator census.Validator) bool {
		return validator.SetEntry != nil && (validator.Pod == nil || validator.NodeErr != nil)
	})
}

// DescribePendingChanges describes the validators whose entry into the set, or exit from it, has not taken effect yet.
func DescribePendingChanges(snapshot *census.Census) (descriptions []string) {
	for _, validator := range plan.EnteringOrLeavingValidators(snapshot) {
		descriptions = append(descriptions, fmt.Sprintf("%s (%s) to enter or leave the consensus set", snapshot.DisplayName(validator.Ordinal),
			validator.StakingRecord.Status))
	}
	return descriptions
}

// BatchAction defines the transaction that SendBatch sends for each validator of a batch, and how it is reported.
type BatchAction struct {
	// Send sends one validator's transaction, if it needs one.
	Send func(ctx context.Context, sender *Sender, validator census.Validator, validatorKeys keys.Validator) (chain.Receipt, error)
	// EventReason and EventVerb are the reason and the verb of the Kubernetes event, such as "Staked" and "staked".
	EventReason, EventVerb string
	// RecordReceipt records a receipt in the validator's entry in status.roster.
	RecordReceipt func(*v1alpha1.RosterEntry, chain.Receipt)
}

// SendBatch sends a batch's transactions concurrently, each from its validator's own account, and records the
// receipts. It returns the number of transactions sent, and the errors by ordinal. err is a failure of the whole
// batch.
func SendBatch(ctx context.Context, session *step.Session, batch []census.Validator, action BatchAction) (sent int, failed map[int]error, err error) {
	ordinals := make([]int, len(batch))
	for i, validator := range batch {
		ordinals[i] = validator.Ordinal
	}
	keysByOrdinal, err := session.ReadKeysOrRecordedPublicKeys(ctx, ordinals)
	if err != nil {
		return 0, nil, err
	}
	sender := NewSender(session, ordinals...)
	receipts, errs := make([]chain.Receipt, len(batch)), make([]error, len(batch))
	concurrent.Each(batch, len(batch), func(i int, validator census.Validator) {
		receipts[i], errs[i] = sendOne(ctx, sender, action, validator, keysByOrdinal[validator.Ordinal])
	})
	failed = map[int]error{}
	for i, validator := range batch {
		receipt := receipts[i]
		if errs[i] != nil {
			failed[validator.Ordinal] = fault.New(fault.CodeOf(errs[i]), "%s: %w", session.Layout.DisplayName(validator.Ordinal), errs[i])
			continue
		}
		session.Log.Info(session.Layout.DisplayName(validator.Ordinal)+" "+action.EventVerb, "validator", session.LogID(validator.Ordinal),
			"sent", receipt.Sent, "tx", receipt.Hash, "height", receipt.Height, "detail", receipt.Detail)
		if receipt.Sent {
			sent++
			session.RecordEvent(ctx, network.EventNormal, action.EventReason,
				fmt.Sprintf("%s %s: transaction %s in block %d", session.Layout.DisplayName(validator.Ordinal), action.EventVerb, receipt.Hash, receipt.Height))
		}
	}
	err = sender.Close(ctx, func(vnet *v1alpha1.ValidatorNetwork) (changed bool) {
		for i, validator := range batch {
			if errs[i] == nil {
				action.RecordReceipt(network.EnsureRosterEntry(vnet, validator.Ordinal), receipts[i])
				changed = true
			}
		}
		return changed
	})
	return sent, failed, err
}

// sendOne completes a validator's keys for signing, checks that they have not changed during the run, and sends the
// validator's transaction.
func sendOne(ctx context.Context, sender *Sender, action BatchAction, validator census.Validator, validatorKeys keys.Validator) (chain.Receipt, error) {
	session := sender.session
	if len(validatorKeys.Consensus) == 0 {
		return chain.Receipt{}, fault.New(fault.Transient, "its cluster cannot be read, and the roster lacks its public key").
			WithAdvice("%s when the cluster responds", remedy.RunCommandAgain)
	}
	validatorKeys, err := SigningKeys(ctx, session, withRecordedOperator(validatorKeys, validator))
	// A missing operator key is tolerated for a tombstoned validator. Its staking record does not show whether any
	// stake is left to withdraw. Only the adapter can find that out, and if no stake is left, the adapter needs neither
	// a transaction nor the key.
	if err != nil && (validator.StakingRecord.Status != chain.Tombstoned || !errors.Is(err, census.ErrNoOperatorKey)) {
		return chain.Receipt{}, err
	}
	id, err := session.Adapter.Identity(validatorKeys)
	if err != nil {
		return chain.Receipt{}, err
	}
	if !strings.EqualFold(id.Address, validator.Identity.Address) || validator.Identity.Operator != "" && id.Operator != validator.Identity.Operator {
		return chain.Receipt{}, fault.New(fault.Refused, "the keys in %s changed during the run: their address was %s and is now %s",
			validatorKeys.Source, validator.Identity.Address, id.Address).
			WithAdvice("%s", remedy.RunCommandAgain)
	}
	return action.Send(ctx, sender, validator, validatorKeys)
}

// withRecordedOperator adds the operator address from the chain's staking record, if the keys have neither an operator
// key nor an operator address.
func withRecordedOperator(validatorKeys keys.Validator, validator census.Validator) keys.Validator {
	if validatorKeys.OperatorAddress == "" && len(validatorKeys.Operator) == 0 {
		validatorKeys.OperatorAddress = validator.StakingRecord.Operator
	}
	return validatorKeys
}

var haltedAdvice = remedy.New("restore the pods that were stopped last; no transaction is sent to a halted chain; find the cause with: %s", remedy.Doctor())

// CheckChainNotHalted makes a dry run fail on a halted chain, because a real run would fail after its wait for a
// block. A dry run is a session that does not hold the lock. The check accepts a plan that starts pods, because those
// pods may resume the chain.
func CheckChainNotHalted(session *step.Session, snapshot *census.Census, runPlan *plan.Plan) error {
	if session.LockHold != nil || !snapshot.IsHalted() || len(runPlan.Changes) == 0 || len(runPlan.PodsToStart) > 0 {
		return nil
	}
	return fault.New(fault.Refused, "the chain is halted at height %d", snapshot.Height).WithAdvice("%s", haltedAdvice)
}
