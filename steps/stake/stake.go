// Package stake turns running full nodes into validators.
//
// The step stakes only the desired validators of this network, and only after their nodes have synced. It stakes in
// batches small enough that the voting power already signing keeps a quorum, and verifies that each batch signs before
// it starts the next. It does not verify the last batch; the verify-consensus step does. While earlier validators join,
// the step waits for nodes that are still starting.
//
// A staked validator gets no second transaction. If one validator cannot be staked, the others are still completed and
// recorded. In a full active set, a new validator displaces an external validator with less power, but never a
// validator of this network. With spec.keys.offline, the step handles one validator at a time, and exits with code 8
// when it has prepared a transaction for the user to sign.
package stake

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
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
	JoinTimeout   step.WaitLimit `split_words:"true" default:"20 blocks, at least 2m" desc:"how long to wait for a staked batch to join the consensus set and sign before the next batch"`
	SettleTimeout step.WaitLimit `split_words:"true" default:"5 blocks, at least 30s" desc:"how long to wait for enough signing voting power before refusing to stake"`
}

// Step is the stake command.
var Step = step.New("stake", "stake running full nodes as validators", stake, step.RequiresLock("nothing is staked"))

func stake(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	power, err := s.Adapter.Power(s.Network.Spec.Stake.Amount)
	if err != nil {
		return step.Result{}, err
	}
	q := stakingQueue{
		network: s.Network, desired: s.DesiredValidators, powerPerStake: power, skipped: map[int]error{},
		survivalCheck: survivalCheck{operation: string(s.Common.Operation)},
	}
	pickBatch := func(observed *census.Census) (staking.BatchChoice, error) {
		if !q.survivalCheck.checked && plan.NeedsZones(s.Network, 1) {
			s.ReadZones(ctx, observed)
		}
		return q.pickBatch(observed)
	}
	stakedCount, txCount := 0, 0
	join := staking.BatchAction{
		EventReason: v1alpha1.EventStaked, EventVerb: "staked", RecordReceipt: staking.RecordJoin,
		Send: func(ctx context.Context, sender *staking.Sender, validator census.Validator, validatorKeys keys.Validator) (chain.Receipt, error) {
			return sendStakeOrUnjail(ctx, s, sender, validator, validatorKeys, q.displaceable)
		},
	}
	for {
		batch, err := staking.NextBatch(ctx, s, cfg.JoinTimeout, cfg.SettleTimeout, pickBatch)
		switch {
		case err != nil:
			// The error is returned below.
		case len(batch) > 0:
			var batchTxCount int
			batchTxCount, err = q.sendBatch(ctx, s, batch, join)
			stakedCount, txCount = stakedCount+len(batch), txCount+batchTxCount
		case len(q.starting) > 0:
			err = q.waitForSync(ctx, s, cfg.Timeouts)
		default:
			return summarize(stakedCount, txCount), q.errorsOfSkipped()
		}
		if err != nil {
			return step.Result{}, errors.Join(q.errorsOfSkipped(), err)
		}
	}
}

func summarize(stakedCount, txCount int) step.Result {
	msg := fmt.Sprintf("%s staked with %s", plan.CountNoun(stakedCount, "validator"), plan.CountNoun(txCount, "transaction"))
	if stakedCount == 0 {
		msg = "every validator is already staked; no transaction sent"
	}
	return step.Result{Message: msg, Outputs: map[string]string{"transactions": strconv.Itoa(txCount)}}
}

// joinBlocks is how many blocks a batch takes to join the set and sign. It also limits how long a small batch waits for
// more nodes to sync. Waiting any longer would take more time than staking the late nodes in a second batch.
const joinBlocks = 4

// stakingQueue holds the validators to be staked, and forms batches as their nodes become synced.
type stakingQueue struct {
	network       *v1alpha1.ValidatorNetwork
	desired       roster.Ordinals
	powerPerStake int64         // the voting power that spec.stake.amount gives a validator
	survivalCheck survivalCheck // checks that the chain would survive the loss that spec.safety.survive names

	skipped map[int]error // why validators were skipped, by ordinal
	// syncedOnce lists the validators whose nodes have been synced at some point. If such a node falls behind again,
	// the next batch waits for it.
	syncedOnce   []int
	starting     []int                   // ordinals whose nodes had not synced yet at the last call of pickBatch
	displaceable chain.DisplacementCheck // which validators the last picked batch may push out of a full active set
	// fillWaitStartHeight is the height at which the queue began to wait for more synced nodes, because too few were
	// synced to fill a batch. It is 0 before that, and is reset while the batch waits for another reason.
	fillWaitStartHeight int64
}

// errorsOfSkipped returns the reasons why validators were skipped, or nil if none was.
func (q *stakingQueue) errorsOfSkipped() error {
	if q.survivalCheck.violation == nil {
		return fault.JoinByOrdinal(q.skipped)
	}
	return errors.Join(q.survivalCheck.violation, fault.JoinByOrdinal(q.skipped))
}

// waitForSync waits until at least one more node has synced.
func (q *stakingQueue) waitForSync(ctx context.Context, s *step.Session, timeouts readiness.Timeouts) error {
	stillSyncing, err := membership.Await(ctx, s, timeouts, q.starting)
	q.markSynced(stillSyncing)
	return err
}

// markSynced adds the starting validators to syncedOnce, except those in stillSyncing.
func (q *stakingQueue) markSynced(stillSyncing []int) {
	for _, ordinal := range q.starting {
		if !slices.Contains(stillSyncing, ordinal) {
			q.syncedOnce = append(q.syncedOnce, ordinal)
		}
	}
}

// skipIfUnsent records a validator as skipped if err shows that no transaction was sent, and reports whether it did.
func (q *stakingQueue) skipIfUnsent(ordinal int, err error) bool {
	if !errors.As(err, new(unsentError)) {
		return false
	}
	q.skipped[ordinal] = err
	return true
}

// sendBatch sends a batch's transactions. A validator that cannot be staked is skipped, and the others continue.
func (q *stakingQueue) sendBatch(ctx context.Context, s *step.Session, batch []census.Validator, action staking.BatchAction) (txCount int, err error) {
	txCount, failed, err := staking.SendBatch(ctx, s, batch, action)
	for ordinal, cause := range failed {
		if q.skipIfUnsent(ordinal, cause) {
			s.Log.Warn("skipping a validator that cannot be staked", "validator", s.LogID(ordinal), "error", cause, step.AlsoReturnedAttr)
			delete(failed, ordinal)
		}
	}
	return txCount, errors.Join(fault.JoinByOrdinal(failed), err)
}

// unsentError reports that a validator cannot be staked, and that this was found before its transaction was sent.
type unsentError struct{ error }

func (u unsentError) Unwrap() error { return u.error }

// pickBatch returns the validators to stake next, and how many of them fit in one batch.
func (q *stakingQueue) pickBatch(observed *census.Census) (staking.BatchChoice, error) {
	q.starting = nil
	var ready, lagging, starting []census.Validator
	var startingNodeWaits []string
	// waits describes, for the user, everything that must happen before the next batch is sent.
	waits := slices.Concat(describeUnfinishedChanges(observed), q.checkSurvival(observed))
	joining, err := q.eligibleJoiners(observed)
	if err != nil {
		return staking.BatchChoice{}, err
	}
	for _, validator := range staking.LimitToOneIfOffline(q.network, joining) {
		switch isSynced, reason := observed.IsSynced(&validator); {
		case isSynced:
			ready = append(ready, validator)
		case slices.Contains(q.syncedOnce, validator.Ordinal):
			lagging = append(lagging, validator)
			waits = append(waits, fmt.Sprintf("%s to catch up: the node %s", observed.DisplayName(validator.Ordinal), reason))
		default:
			starting = append(starting, validator)
			q.starting = append(q.starting, validator.Ordinal)
			startingNodeWaits = append(startingNodeWaits,
				fmt.Sprintf("%s to be staked with the others: the node %s", observed.DisplayName(validator.Ordinal), reason))
		}
	}
	// Check the validators that are about to enter or leave the set.
	for _, validator := range plan.EnteringOrLeavingValidators(observed) {
		// If a desired validator has begun to unbond, it still signs, but leaves the set within two blocks. Wait for
		// that, because it must then be staked again.
		if q.desired.Has(validator.Ordinal) && validator.StakingRecord.Status == chain.Unstaking && !guardswitch.DisabledByTest("stake-after-leaving") {
			return staking.BatchChoice{Remaining: []census.Validator{validator}, WaitReason: fault.JoinClauses(waits)}, nil
		}
	}
	remaining := slices.Concat(ready, lagging)
	if len(remaining) == 0 {
		return staking.BatchChoice{}, nil
	}
	var powers []int64
	for _, validator := range slices.Concat(remaining, starting) {
		powers = append(powers, plan.JoinPower(validator, q.powerPerStake))
	}
	maxBatchSize := observed.Power.StakeBatchSize(powers)
	// If too few validators are ready for a full batch, wait up to joinBlocks for the nodes that are still starting.
	switch {
	case len(waits) > 0:
		q.fillWaitStartHeight = 0
	case len(ready) < maxBatchSize:
		if q.fillWaitStartHeight == 0 {
			q.fillWaitStartHeight = observed.Height
		}
		if observed.Height < q.fillWaitStartHeight+joinBlocks {
			waits = startingNodeWaits
		}
	}
	next := staking.BatchChoice{Remaining: remaining, BatchSize: min(maxBatchSize, len(ready)), WaitReason: fault.JoinClauses(waits)}
	var batchPower int64
	for _, power := range powers[:next.BatchSize] {
		batchPower += power
	}
	q.displaceable = plan.DisplacementCheck(observed, batchPower)
	if maxBatchSize == 0 {
		next.Refusal = plan.UnsafeStakeError(observed.Power, powers[0], remaining[0].Ordinal, observed)
	}
	return next, nil
}

// eligibleJoiners returns the validators that have yet to join the set, and are allowed to.
func (q *stakingQueue) eligibleJoiners(observed *census.Census) (joining []census.Validator, _ error) {
	for _, validator := range plan.JoiningValidators(observed, q.desired) {
		if _, err := plan.JoinTransaction(q.network, validator); err != nil {
			return nil, err
		}
		if err := plan.CheckPodTemplateBeforeStake(q.network, observed, validator); err != nil {
			q.skipped[validator.Ordinal] = err
		}
		if q.skipped[validator.Ordinal] == nil && !q.survivalCheck.blockedOrdinals.Has(validator.Ordinal) {
			joining = append(joining, validator)
		}
	}
	return joining, nil
}

// describeUnfinishedChanges describes what the next batch must wait for: validators whose change of stake has not taken effect,
// and validators that have joined but not signed yet.
func describeUnfinishedChanges(observed *census.Census) []string {
	waits := staking.DescribePendingChanges(observed)
	if observed.UsesNextBlockSet {
		return waits // the chain produces blocks only for transactions, so there is no block yet that new validators could sign
	}
	for _, validator := range observed.Validators {
		runsInSet := validator.SetEntry != nil && validator.Pod != nil
		if runsInSet && observed.JoinedRecently(validator.Identity.Address) && !observed.CountsAsLive(validator.Identity.Address) {
			waits = append(waits, observed.DisplayName(validator.Ordinal)+" to sign")
		}
	}
	return waits
}

// sendStakeOrUnjail stakes one validator, or unjails it if it is jailed.
func sendStakeOrUnjail(
	ctx context.Context, s *step.Session, sender *staking.Sender, validator census.Validator, validatorKeys keys.Validator, displace chain.DisplacementCheck,
) (chain.Receipt, error) {
	if validator.StakingRecord.Status == chain.Jailed {
		return sender.Unjail(ctx, validatorKeys, displace)
	}
	request := staking.NewStakeRequest(s, validator.Ordinal, validatorKeys, displace)
	return sender.Transact(ctx, validatorKeys, v1alpha1.TxStake, func(origin chain.Origin) (chain.Receipt, error) {
		request.Origin = origin
		if err := s.Adapter.Preflight(ctx, request); err != nil {
			return chain.Receipt{}, unsentError{err}
		}
		return s.Adapter.Stake(ctx, request)
	})
}
