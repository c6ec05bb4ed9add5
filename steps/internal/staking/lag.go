package staking

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// When a validator stops or resumes signing, the commits show that only a few blocks later. A quorum check in between
// would use an outdated voting power, so this file delays the next batch of transactions until the commits have caught
// up.

// lagBlocks is how many blocks the commits need to show that a validator has stopped or resumed signing.
const lagBlocks = 3

// commitLag delays a batch while the signing voting power is about to change. The delay is bounded, because a
// validator may keep signing indefinitely from a pod that is not ready, or whose node does not respond.
type commitLag struct {
	ordinal     int   // the validator whose state is changing
	startHeight int64 // the height at which the delay began
}

// mustWait reports whether the batch must be delayed, given the observed state of the pods and the chain.
func (l *commitLag) mustWait(snapshot *census.Census) bool {
	i := slices.IndexFunc(snapshot.Validators, func(validator census.Validator) bool {
		return validator.SetEntry != nil && !validator.HasMovedKey() && isSigningAboutToChange(snapshot, validator)
	})
	if i < 0 {
		return false
	}
	l.ordinal = snapshot.Validators[i].Ordinal
	if l.startHeight == 0 {
		l.startHeight = snapshot.Height
	}
	return snapshot.Height < l.startHeight+lagBlocks
}

// isSigningAboutToChange reports whether the commits are about to show a change for a validator. There are two cases:
//   - The validator counts as not signing, but has voted again.
//   - The validator counts as signing, but its node seems down or has just restarted.
func isSigningAboutToChange(snapshot *census.Census, validator census.Validator) bool {
	if !snapshot.CountsAsLive(validator.Identity.Address) {
		return snapshot.SigningStreak(validator.Identity.Address) > 0 || snapshot.OutageWouldCostSignatures(validator)
	}
	return !workload.IsReady(validator.Pod) || validator.NodeErr != nil ||
		!snapshot.HasSignedSinceStart(validator.Identity.Address, workload.StartedAt(validator.Pod), 1)
}
