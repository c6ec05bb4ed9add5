// Package verifyconsensus verifies from block signatures that validators have joined or left the
// consensus set.
//
// On success, every desired validator has signed spec.safety.signedBlocks canonical commits in a row during the check,
// and was still signing at its end. A validator whose votes are regularly too late for a commit may have its usual
// gaps. Every other validator of this network was absent from the validator sets of as many commits.
//
// The evidence comes from a chain node other than the node being verified, and a second node confirms it. The chain's
// height must increase during the check. After a scale-down, desired validators that are not signing at all are
// reported but do not fail the step.
//
// The status Bonded or an included transaction is not sufficient, because a change takes effect
// two blocks later. The step changes nothing, and runs with or without the lock.
package verifyconsensus

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	VerifyTimeout step.WaitLimit `split_words:"true" default:"20 blocks, at least 3m" desc:"how long to wait for proof that validators have joined or left"`
	VerifyPoll    time.Duration  `split_words:"true" default:"2s" desc:"how often to read the latest commits when no new block is observed"`
}

// maxHeightSources is how many chain nodes are asked whether the chain has produced another block.
const maxHeightSources = 4

// Step is the verify-consensus command.
var Step = step.New("verify-consensus", "verify the consensus set from block signatures", verify,
	step.RequiresLock("nothing to verify"), step.AllowStandalone)

func verify(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if s.LockHold != nil && plan.IsIdleRoll(s.Network.Status.LastOperation) {
		return step.Result{Message: "nothing to verify, because no node was restarted"}, nil
	}
	desired, requiredStreak := s.DesiredValidators, census.RequiredSignedBlocks(s.Network)
	state := verification{
		session: s, requiredStreak: requiredStreak, newOrdinals: newcomers(s, desired),
		verified: map[int]bool{}, signingSamples: map[int]*census.Trial{}, ineligibleSince: map[int]int64{},
	}
	if err := s.WaitOnBlocks(ctx, "consensus to be verified", cfg.VerifyTimeout, cfg.VerifyPoll, state.poll); err != nil {
		// After a timeout, advise the user to check the remote signers of the unverified validators.
		return step.Result{}, fault.WithSubject(s.AddRemoteSignerAdvice(err, state.unverified), fault.Subject{Validators: s.Layout.Names(state.unverified)})
	}
	observed, notSigning := state.lastObserved, state.toleratedNonSigners
	if err := reportOf(observed).Write(s.Out); err != nil {
		return step.Result{}, err
	}
	if s.LockHold == nil { // a user runs the step without the lock; kubectl rollcall verify -o json reads this log entry
		s.Log.Info("verification report", "verification", reportOf(observed))
	}
	managedCount := len(slices.DeleteFunc(slices.Clone(observed.Validators), func(validator census.Validator) bool {
		return !desired.Has(validator.Ordinal) || state.isLeftAlone(validator)
	}))
	msg := fmt.Sprintf("verified at height %d: %s signed %s; %s",
		observed.Height, plan.CountNoun(managedCount-len(notSigning), "validator"), observed.DescribeStreak(requiredStreak), observed.Power)
	if state.acceptedOnIdleChain {
		msg = fmt.Sprintf("the chain produces blocks only for transactions: the set for the block after height %d contains the %d validators, and their signatures will appear in that block",
			observed.Height, managedCount)
	}
	if len(notSigning) > 0 {
		msg += "; not signing: " + strings.Join(notSigning, ", ")
	}
	if s.LockHold != nil {
		s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventVerified, msg)
	}
	return step.Result{Message: msg}, nil
}

// isReadyForNextBlock reports whether the consensus set has exactly the desired validators, and their nodes can sign
// the next block.
func isReadyForNextBlock(observed *census.Census, desired roster.Ordinals) bool {
	for _, validator := range observed.Validators {
		if validator.HasMovedKey() {
			continue
		}
		synced, _ := observed.IsSynced(&validator)
		inSet := validator.SetEntry != nil
		if inSet != desired.Has(validator.Ordinal) || (inSet && !synced) {
			return false
		}
	}
	return true
}

// newcomers returns the desired validators that are not yet recorded as signing. The evidence for them must come
// from other nodes.
func newcomers(s *step.Session, desired roster.Ordinals) (ordinals []int) {
	for _, ordinal := range desired {
		if entry := network.RosterEntryOf(s.Network, ordinal); entry == nil || !entry.Signing {
			ordinals = append(ordinals, ordinal)
		}
	}
	return ordinals
}

// A change of the validator set takes effect setUpdateDelay blocks after its transaction, and is visible after
// setUpdateVisibleAfter blocks.
const (
	setUpdateDelay        = 2
	setUpdateVisibleAfter = setUpdateDelay + 1
)

// checkCanJoin returns an error if a desired validator has been unstaked or jailed for so long that a stake or unjail
// transaction would have taken effect by now. It records in ineligibleSince the height at which it first saw that
// state.
func checkCanJoin(ineligibleSince map[int]int64, observed *census.Census, validator *census.Validator, desired roster.Ordinals) error {
	ineligibleStates := []chain.Status{chain.Unstaked, chain.Unstaking, chain.Jailed, chain.Tombstoned}
	if !desired.Has(validator.Ordinal) || validator.SetEntry != nil || !slices.Contains(ineligibleStates, validator.StakingRecord.Status) {
		delete(ineligibleSince, validator.Ordinal)
		return nil
	}
	if ineligibleSince[validator.Ordinal] == 0 {
		ineligibleSince[validator.Ordinal] = observed.Height
	}
	if observed.Height-ineligibleSince[validator.Ordinal] < setUpdateVisibleAfter {
		return nil
	}
	err := fault.New(fault.TimedOut, "%s has been %s for %d blocks and cannot join the consensus set",
		observed.DisplayName(validator.Ordinal), validator.StakingRecord.Status, observed.Height-ineligibleSince[validator.Ordinal])
	if validator.StakingRecord.Status == chain.Tombstoned {
		return err.WithAdvice("its key double-signed and can never be used again: stop the other signer, then run %s",
			remedy.Replace(observed.NodeStates.Layout.Name(validator.Ordinal)))
	}
	return err.WithAdvice("%s, then run scale-up again to stake the validator, or to unjail it if spec.safety.unjail is set",
		remedy.FixNode.WithText("find the cause"))
}

// remainingRequirement describes what a validator still has to do, and returns the minimum number of blocks that this
// takes. The description is empty once the validator is verified. requiredStreak is the required number of consecutive
// blocks.
func remainingRequirement(
	observed *census.Census, validator *census.Validator, desired roster.Ordinals, requiredStreak int,
) (description string, minBlocks int) {
	address, isDesired := validator.Identity.Address, desired.Has(validator.Ordinal)
	switch {
	case isDesired && validator.SetEntry == nil:
		return fmt.Sprintf("to join the consensus set (%s)", validator.StakingRecord.Status), requiredStreak + setUpdateDelay
	case isDesired && observed.SigningStreak(address) < requiredStreak:
		return fmt.Sprintf("to sign %s (%d so far)",
			observed.DescribeStreak(requiredStreak), observed.SigningStreak(address)), requiredStreak - observed.SigningStreak(address)
	// For a validator whose votes are often late, SigningStreak tolerates gaps. If it has missed the last block, that
	// can be such a gap, or the validator has just stopped. Another signature tells the two apart.
	case isDesired && observed.ToleratesLateVotes(address) && !observed.SignedLastCommit(address):
		return "to sign another block", 1
	case !isDesired && validator.SetEntry != nil:
		return "to leave the consensus set", requiredStreak + setUpdateDelay
	case !isDesired && observed.CommitsOutsideSet(address) < requiredStreak:
		return fmt.Sprintf("to stay out of the consensus set for %d blocks (%d so far)",
			requiredStreak, observed.CommitsOutsideSet(address)), requiredStreak - observed.CommitsOutsideSet(address)
	}
	return "", 0
}
