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
type proof struct {
	s        *step.Session
	blocks   int   // the number of consecutive blocks that a validator must sign
	subjects []int // the validators that are not recorded as signing yet; blocks are not read from their own nodes

	first     int64                 // the height at the first poll
	last      *census.Census        // the state of the pods and the chain at the last poll
	complete  bool                  // all validators are verified, but one more block must show that the chain continues
	unsigned  bool                  // the chain produces blocks only for transactions, so no block exists yet that new validators could sign
	proven    map[int]bool          // by ordinal
	trials    map[int]*census.Trial // by ordinal: the share of blocks signed by each validator that has just joined
	stakeless map[int]int64         // by ordinal: the height since which a desired validator has been unstaked or jailed
	silent    []string              // desired validators that are not signing, which does not fail a scale-down
	late      []int                 // the ordinals that were not verified at the last poll
}

// poll checks the validators once, and reports whether the verification is done. liveness tells whether the chain is
// producing blocks, is idle for lack of transactions, or seems to be halted.
func (v *proof) poll(ctx context.Context, liveness *step.Pulse) (step.Outcome, error) {
	if v.complete {
		observed := v.last
		chainContinues := liveness.Idle() || v.s.Advanced(ctx, observed, heightSources)
		return step.DoneIf(chainContinues, fmt.Sprintf("a block after %d%s", observed.Height, observed.Takes(1))), nil
	}
	observed, err := v.s.Take(ctx, census.Options{Wanted: v.s.Wanted, Subjects: v.subjects, Next: liveness.Idle()})
	if err != nil {
		return step.Outcome{}, err
	}
	v.first, v.last = cmp.Or(v.first, observed.Height), observed
	v.observeNewMembers(ctx, observed)
	waiting, blocksLeft, failure := v.checkValidators(observed)
	if failure != nil {
		return step.Failed(failure), nil
	}
	v.unsigned = len(waiting) > 0 && liveness.Idle() && observed.Next && ready(observed, v.s.Wanted)
	if v.unsigned {
		return step.Done(), nil
	}
	v.complete = len(waiting) == 0 && observed.Height == v.first
	if v.complete {
		waiting = append(waiting, fmt.Sprintf("a block after %d", observed.Height))
	}
	outcome := step.DoneIf(len(waiting) == 0, fmt.Sprintf("at height %d: %s%s", observed.Height, fault.Several(waiting), observed.Takes(blocksLeft)))
	// As long as a new validator's signatures are still being sampled on a running chain, the wait counts as making
	// progress.
	stillSampling := slices.ContainsFunc(v.late, func(ordinal int) bool { return v.trials[ordinal] != nil && v.trials[ordinal].Samples() })
	return outcome.WithProgress(stillSampling && !liveness.HaltSuspected() && !liveness.Idle()), nil
}

// sampleNewValidators collects the signatures of the validators that have just joined the set, so that the share of
// blocks that they sign can be compared with the share of the other validators.
func (v *proof) observeNewMembers(ctx context.Context, observed *census.Census) {
	var samples []*census.Trial
	for _, ordinal := range v.subjects {
		validator := observed.Get(ordinal)
		if validator == nil || validator.Member == nil || operation.Of(v.s.Part()).ScalesDown() {
			continue
		}
		entry := network.Entry(v.s.Network, ordinal)
		isNew := (entry != nil && entry.Tx != "") || observed.Joined(validator.Identity.Address)
		if isNew && v.trials[ordinal] == nil {
			v.trials[ordinal] = &census.Trial{Address: validator.Identity.Address}
		}
		if v.trials[ordinal] != nil {
			samples = append(samples, v.trials[ordinal])
		}
	}
	v.s.ObserveTrials(ctx, observed, samples)
}

// checkSigningShare returns an error for a new validator that signs clearly fewer blocks than the others.
func (v *proof) failedTrial(observed *census.Census, validator census.Validator) error {
	sample := v.trials[validator.Ordinal]
	if sample == nil || sample.Shortfall() == "" {
		return nil
	}
	return observed.RefuseFewBlocks(v.s.Network, validator, sample)
}

// describeMissingShare describes what a validator must still do to show that it signs a large enough share of the
// blocks. It returns an empty string if the validator has shown that.
func (v *proof) missingShare(observed *census.Census, validator census.Validator) string {
	if !v.s.Wanted.Has(validator.Ordinal) || operation.Of(v.s.Part()).ScalesDown() {
		return ""
	}
	if observed.Health(validator).Reason == census.ReasonMissesBlocks {
		return "to sign enough blocks for the slashing window"
	}
	if sample := v.trials[validator.Ordinal]; sample != nil {
		return sample.Lacks(v.blocks)
	}
	return ""
}

// checkValidators returns a description of what each validator still has to do, and the minimum number of blocks that
// this takes.
func (v *proof) checkValidators(observed *census.Census) (waiting []string, blocksLeft int, failure error) {
	op, desired := operation.Of(v.s.Part()), v.s.Wanted
	v.silent, v.late = nil, nil
	for _, validator := range observed.Validators {
		ordinal := validator.Ordinal
		// Skip a validator whose key has moved to another network, and a surplus validator that a scale-up does not
		// unstake.
		leavesLater := op.OnlyStakes() && !desired.Has(ordinal) && validator.Staked()
		if validator.Elsewhere() || leavesLater {
			continue
		}
		notSigning := validator.Member == nil || (validator.Signed == 0 && !observed.Alive(validator.Identity.Address))
		if op.ScalesDown() && desired.Has(ordinal) && notSigning {
			v.silent = append(v.silent, fmt.Sprintf("%s (%s)", observed.Title(ordinal), validator.Record.Status))
			continue
		}
		if err := cmp.Or(checkCanJoin(v.stakeless, observed, &validator, desired), v.failedTrial(observed, validator)); err != nil {
			return nil, 0, fault.About(err, fault.Subject{Validators: []string{v.s.Order.Name(ordinal)}})
		}
		// In a large set, some validator misses a vote in almost every block. A verified validator therefore stays verified
		// after a missed vote, but not after it has stopped signing.
		stillSigns := v.proven[ordinal] && desired.Has(ordinal) &&
			validator.Member != nil && !observed.Stopped(validator.Identity.Address)
		requirement, blocks := missing(observed, &validator, desired, v.blocks)
		requirement = cmp.Or(requirement, v.missingShare(observed, validator))
		v.proven[ordinal] = requirement == "" || stillSigns
		if !v.proven[ordinal] {
			waiting = append(waiting, observed.Title(ordinal)+" "+requirement)
			v.late = append(v.late, ordinal)
			blocksLeft = max(blocksLeft, blocks)
		}
	}
	return waiting, blocksLeft, nil
}
