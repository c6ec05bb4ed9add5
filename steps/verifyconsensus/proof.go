package verifyconsensus

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// verification holds the state of the wait until the desired validators sign blocks, and the network's other validators
// have left the consensus set. Each call of poll reads the chain once and updates this state.
type verification struct {
	session        *step.Session
	requiredStreak int   // the number of consecutive blocks that a validator must sign
	newOrdinals    []int // the validators that are not recorded as signing yet; their own nodes are not used as evidence

	firstHeight         int64                 // the height at the first poll
	lastObserved        *census.Census        // the state of the pods and the chain at the last poll
	awaitsNextBlock     bool                  // all validators are verified, but one more block must show that the chain continues
	acceptedOnIdleChain bool                  // verified without signatures, because the chain produces no block until the next transaction
	verified            map[int]bool          // by ordinal
	signingSamples      map[int]*census.Trial // by ordinal: the share of blocks signed by each validator that has just joined
	ineligibleSince     map[int]int64         // by ordinal: the height since which a desired validator has been unstaked or jailed
	toleratedNonSigners []string              // desired validators that are not signing, which does not fail a scale-down
	unverified          []int                 // the ordinals that were not verified at the last poll
}

// poll checks the validators once, and reports whether the verification is done. blockMonitor tells whether the chain is
// producing blocks, is idle for lack of transactions, or seems to be halted.
func (v *verification) poll(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
	if v.awaitsNextBlock {
		observed := v.lastObserved
		chainContinues := blockMonitor.IsIdle() || v.session.HasNewBlockSince(ctx, observed, maxHeightSources)
		return step.DoneIf(chainContinues, fmt.Sprintf("a block after %d%s", observed.Height, observed.WaitEstimateSuffix(1))), nil
	}
	observed, err := v.session.TakeCensus(ctx, census.Options{DesiredValidators: v.session.DesiredValidators, ChangingNodes: v.newOrdinals,
		UseNextBlockSet: blockMonitor.IsIdle()})
	if err != nil {
		return step.PollResult{}, err
	}
	v.firstHeight, v.lastObserved = cmp.Or(v.firstHeight, observed.Height), observed
	v.sampleNewValidators(ctx, observed)
	waiting, blocksLeft, failure := v.checkValidators(observed)
	if failure != nil {
		return step.Failed(failure), nil
	}
	v.acceptedOnIdleChain = len(waiting) > 0 && blockMonitor.IsIdle() && observed.UsesNextBlockSet && isReadyForNextBlock(observed, v.session.DesiredValidators)
	if v.acceptedOnIdleChain {
		return step.Done(), nil
	}
	v.awaitsNextBlock = len(waiting) == 0 && observed.Height == v.firstHeight
	if v.awaitsNextBlock {
		waiting = append(waiting, fmt.Sprintf("a block after %d", observed.Height))
	}
	outcome := step.DoneIf(len(waiting) == 0, fmt.Sprintf("at height %d: %s%s", observed.Height, fault.JoinClauses(waiting),
		observed.WaitEstimateSuffix(blocksLeft)))
	// Measuring a new validator's share of signed blocks can take many blocks. While that measurement continues on a
	// running chain, report progress, which restarts the wait's timeout.
	stillSampling := slices.ContainsFunc(v.unverified, func(ordinal int) bool {
		return v.signingSamples[ordinal] != nil && v.signingSamples[ordinal].NeedsMoreBlocks()
	})
	return outcome.WithProgress(stillSampling && !blockMonitor.IsHaltSuspected() && !blockMonitor.IsIdle()), nil
}

// sampleNewValidators collects the signatures of the validators that have just joined the set, so that the share of
// blocks that they sign can be compared with the share of the other validators.
func (v *verification) sampleNewValidators(ctx context.Context, observed *census.Census) {
	var samples []*census.Trial
	for _, ordinal := range v.newOrdinals {
		validator := observed.Get(ordinal)
		if validator == nil || validator.SetEntry == nil || operation.Get(v.session.EffectiveOperation()).ScalesDown() {
			continue
		}
		entry := network.RosterEntryOf(v.session.Network, ordinal)
		isNew := (entry != nil && entry.Tx != "") || observed.JoinedRecently(validator.Identity.Address)
		if isNew && v.signingSamples[ordinal] == nil {
			v.signingSamples[ordinal] = &census.Trial{Address: validator.Identity.Address}
		}
		if v.signingSamples[ordinal] != nil {
			samples = append(samples, v.signingSamples[ordinal])
		}
	}
	v.session.ObserveTrials(ctx, observed, samples)
}

// checkSigningShare returns an error for a new validator that signs clearly fewer blocks than the others.
func (v *verification) checkSigningShare(observed *census.Census, validator census.Validator) error {
	sample := v.signingSamples[validator.Ordinal]
	if sample == nil || sample.DescribeShortfall() == "" {
		return nil
	}
	return observed.TooFewBlocksError(v.session.Network, validator, sample)
}

// describeMissingShare describes what a validator must still do to show that it signs a large enough share of the
// blocks. It returns an empty string if the validator has shown that, or need not show it.
func (v *verification) describeMissingShare(observed *census.Census, validator census.Validator) string {
	if !v.session.DesiredValidators.Has(validator.Ordinal) || operation.Get(v.session.EffectiveOperation()).ScalesDown() {
		return ""
	}
	if observed.Health(validator).Reason == census.ReasonMissesBlocks {
		return "to sign enough blocks for the slashing window"
	}
	if sample := v.signingSamples[validator.Ordinal]; sample != nil {
		return sample.UnmetRequirement(v.requiredStreak)
	}
	return ""
}

// isLeftAlone reports whether the run has nothing to prove about a validator: its key has moved to another
// ValidatorNetwork, it is a surplus validator during a scale-up, or its stake was changed outside Rollcall.
func (v *verification) isLeftAlone(validator census.Validator) bool {
	s := v.session
	leavesLater := operation.Get(s.EffectiveOperation()).OnlyStakes() && !s.DesiredValidators.Has(validator.Ordinal) && validator.IsStaked()
	entry := network.RosterEntryOf(s.Network, validator.Ordinal)
	hasUnprovenTx := entry != nil && entry.Tx != ""
	return validator.HasMovedKey() || leavesLater || validator.IsChangedManually && s.LockHold != nil && !hasUnprovenTx
}

// checkValidators returns a description of what each validator still has to do, and the minimum number of blocks that
// this takes.
func (v *verification) checkValidators(observed *census.Census) (waiting []string, blocksLeft int, failure error) {
	op, desired := operation.Get(v.session.EffectiveOperation()), v.session.DesiredValidators
	v.toleratedNonSigners, v.unverified = nil, nil
	for _, validator := range observed.Validators {
		ordinal := validator.Ordinal
		if v.isLeftAlone(validator) {
			continue
		}
		notSigning := validator.SetEntry == nil || (validator.SignedCommits == 0 && !observed.CountsAsLive(validator.Identity.Address))
		if op.ScalesDown() && desired.Has(ordinal) && notSigning {
			v.toleratedNonSigners = append(v.toleratedNonSigners, fmt.Sprintf("%s (%s)", observed.DisplayName(ordinal), validator.StakingRecord.Status))
			continue
		}
		if err := cmp.Or(checkCanJoin(v.ineligibleSince, observed, &validator, desired), v.checkSigningShare(observed, validator)); err != nil {
			return nil, 0, fault.WithSubject(err, fault.Subject{Validators: []string{v.session.Layout.Name(ordinal)}})
		}
		// In a large set, some validator misses a vote in almost every block. A verified validator therefore stays verified
		// after a missed vote, but not after it has stopped signing.
		stillSigns := v.verified[ordinal] && desired.Has(ordinal) &&
			validator.SetEntry != nil && !observed.HasStoppedSigning(validator.Identity.Address)
		requirement, blocks := remainingRequirement(observed, &validator, desired, v.requiredStreak)
		requirement = cmp.Or(requirement, v.describeMissingShare(observed, validator))
		v.verified[ordinal] = requirement == "" || stillSigns
		if !v.verified[ordinal] {
			waiting = append(waiting, observed.DisplayName(ordinal)+" "+requirement)
			v.unverified = append(v.unverified, ordinal)
			blocksLeft = max(blocksLeft, blocks)
		}
	}
	return waiting, blocksLeft, nil
}
