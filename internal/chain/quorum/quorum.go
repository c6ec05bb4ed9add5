// Package quorum computes which changes of a validator set keep a BFT network producing blocks. Its
// functions are pure.
//
// An allowed change leaves more than two thirds of the voting power online, provided that the given
// powers are correct. The package does not query them, and cannot account for failures that commits
// do not show yet.
//
// Source of the rule: a block commits with signatures from strictly more than two thirds of the
// set's total power (CometBFT's consensus specification).
package quorum

import (
	"fmt"
	"slices"
)

// Power is the voting power of a validator set, or of a part of it.
type Power struct {
	Total int64 // T: power of the whole set
	Live  int64 // L: power of the validators that signed the last commits
}

// HasQuorum reports whether the live power is enough to commit blocks: 3L > 2T.
func (p Power) HasQuorum() bool { return 3*p.Live > 2*p.Total }

// Margin returns how much live power can be lost before the chain halts; negative if it has no quorum.
func (p Power) Margin() int64 {
	// The margin is the largest m with 3(L-m) > 2T, that is, with 3m <= 3L - 2T - 1.
	surplus := 3*p.Live - 2*p.Total - 1
	if surplus < 0 {
		return -1
	}
	return surplus / 3
}

// String describes the signing power and the power that a quorum requires.
func (p Power) String() string {
	return fmt.Sprintf("%d of %d voting power is signing; more than %d is required", p.Live, p.Total, 2*p.Total/3)
}

// IsSafeToStake reports whether it is safe to add validators to the set. joining is their total power. They might fail to
// sign, so the current live power alone must be a quorum of the larger set.
func (p Power) IsSafeToStake(joining int64) bool { return 3*p.Live > 2*(p.Total+joining) }

// Without returns the power that remains after part is subtracted.
func (p Power) Without(part Power) Power { return Power{p.Total - part.Total, p.Live - part.Live} }

// Replace returns the set's power after some validators have left and others have joined. leaving and admitted are the
// powers of these two groups. The admitted validators are assumed not to sign.
func (p Power) Replace(leaving Power, admitted int64) Power {
	return Power{p.Total - leaving.Total + admitted, p.Live - leaving.Live}
}

// IsSafeToUnstake reports whether it is safe to remove validators from the set. leaving is their power. admitted is the power
// of the inactive validators that take their place. failing is the live power that is assumed to fail right afterwards.
//
// The current set needs a quorum until the change is effective, and at most a third of its power may leave. The new
// set needs a quorum too. The exception is a change that cannot make things worse: the leaving validators do not sign,
// and are not replaced by more power.
func (p Power) IsSafeToUnstake(leaving Power, admitted, failing int64) bool {
	if !p.HasQuorum() || 3*leaving.Total > p.Total {
		return false
	}
	harmless := leaving.Live == 0 && admitted <= leaving.Total
	return harmless || p.Replace(leaving, admitted).Without(Power{Live: failing}).HasQuorum()
}

// KeepsQuorumIfStopped reports whether the chain keeps its quorum if validators with the given total power stop signing, but stay
// in the set.
func (p Power) KeepsQuorumIfStopped(power int64) bool { return 3*(p.Live-power) > 2*p.Total }

// StopBatchSize returns the largest n for which it is safe to stop the nodes with powers[:n] at the same time.
// otherPowers are the powers of the remaining signers.
//
// A single node may stop if the chain keeps its quorum. Several nodes may stop only if the quorum also survives
// further failures: failureBudget is how many of the strongest nodes that stay up are assumed to fail.
func (p Power) StopBatchSize(powers, otherPowers []int64, failureBudget int) int {
	if len(powers) == 0 || !p.KeepsQuorumIfStopped(powers[0]) {
		return 0
	}
	stoppedPower := powers[0]
	for i, power := range powers[1:] {
		stayingPowers := slices.Concat(powers[i+2:], otherPowers)
		stoppedPower += power
		if !p.KeepsQuorumIfStopped(stoppedPower + sumOfLargest(stayingPowers, failureBudget)) {
			return i + 1
		}
	}
	return len(powers)
}

// StakeBatchSize returns the largest n for which it is safe to add the validators with powers[:n] at the same time.
func (p Power) StakeBatchSize(powers []int64) int {
	var joiningPower int64
	for i, power := range powers {
		joiningPower += power
		if !p.IsSafeToStake(joiningPower) {
			return i
		}
	}
	return len(powers)
}

// UnstakeBatchSize returns how many validators, from the start of leaving, can safely leave the set at the same time.
// remaining lists the powers of the validators that stay in the set. waiting lists the powers of the inactive validators
// that would take a free slot. failureBudget is how many of the strongest remaining validators are assumed to fail.
func (p Power) UnstakeBatchSize(leaving []Power, remaining, waiting []int64, failureBudget int) int {
	for i := range leaving {
		stayingPowers := slices.Clone(remaining)
		for _, later := range leaving[i+1:] {
			stayingPowers = append(stayingPowers, later.Live)
		}
		batch := leaving[:i+1]
		admitted := sumOfLargest(waiting, OccupiedSlots(batch))
		if !p.IsSafeToUnstake(Sum(batch), admitted, sumOfLargest(stayingPowers, failureBudget)) {
			return i
		}
	}
	return len(leaving)
}

// OccupiedSlots counts the validators that have voting power. Each of them occupies a slot in the active set.
func OccupiedSlots(validators []Power) (count int) {
	for _, p := range validators {
		if p.Total > 0 {
			count++
		}
	}
	return count
}

// Sum returns the combined power of several parts of a set.
func Sum(parts []Power) (sum Power) {
	for _, p := range parts {
		sum.Total, sum.Live = sum.Total+p.Total, sum.Live+p.Live
	}
	return sum
}

// ToleratedFailures returns how many validators can fail without halting the chain. livePowers lists the powers of the
// signing validators. It assumes the worst case, in which the strongest validators fail first.
func (p Power) ToleratedFailures(livePowers []int64) (count int) {
	descending := slices.Clone(livePowers)
	slices.Sort(descending)
	slices.Reverse(descending)
	for _, power := range descending {
		if !p.KeepsQuorumIfStopped(power) {
			break
		}
		p.Live -= power
		count++
	}
	return count
}

// sumOfLargest sums the n largest powers.
func sumOfLargest(powers []int64, n int) (sum int64) {
	descending := slices.Clone(powers)
	slices.Sort(descending)
	slices.Reverse(descending)
	for _, p := range descending[:min(n, len(descending))] {
		sum += p
	}
	return sum
}
