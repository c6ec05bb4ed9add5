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

// OK reports whether the live power commits blocks: 3L > 2T.
func (p Power) OK() bool { return 3*p.Live > 2*p.Total }

// Margin returns how much live power may fail before the chain halts; negative if it has no quorum.
func (p Power) Margin() int64 {
	// The largest m with 3(L-m) > 2T.
	m := (3*p.Live - 2*p.Total - 1)
	if m < 0 {
		return -1
	}
	return m / 3
}

// String describes the signing power and the power that a quorum requires.
func (p Power) String() string {
	return fmt.Sprintf("%d of %d voting power is signing; more than %d is required", p.Live, p.Total, 2*p.Total/3)
}

// MayStake reports whether new validators with power n may join. They may fail to sign, so the
// current live power alone must be a quorum of the larger set.
func (p Power) MayStake(n int64) bool { return 3*p.Live > 2*(p.Total+n) }

// Less returns the set without a part of it.
func (p Power) Less(part Power) Power { return Power{p.Total - part.Total, p.Live - part.Live} }

// Replace returns the set after part has left and admitted power has joined. The admitted power counts as not signing.
func (p Power) Replace(part Power, admitted int64) Power {
	return Power{p.Total - part.Total + admitted, p.Live - part.Live}
}

// MayUnstake reports whether part may leave the set. admitted is the power of the inactive validators that
// take its place, and fault is the live power that is assumed to fail right afterwards.
//
// The current set needs a quorum until the change is effective, and part may have at most a third of its
// power. The new set needs a quorum too, unless part does not sign and is not replaced by more power.
func (p Power) MayUnstake(part Power, admitted, fault int64) bool {
	if !p.OK() || 3*part.Total > p.Total {
		return false
	}
	harmless := part.Live == 0 && admitted <= part.Total
	return harmless || p.Replace(part, admitted).Less(Power{Live: fault}).OK()
}

// MayStop reports whether a validator's node with power n may be stopped
// while its key stays in the set.
func (p Power) MayStop(n int64) bool { return 3*(p.Live-n) > 2*p.Total }

// StopBatch returns how many of the nodes with these powers, in order, may be stopped at the same time.
// others are the powers of the remaining signers. A single node may stop if the chain keeps its quorum.
// Several may stop only if the quorum also survives the failure of the strongest budget nodes that stay up.
func (p Power) StopBatch(powers, others []int64, budget int) int {
	if len(powers) == 0 || !p.MayStop(powers[0]) {
		return 0
	}
	sum := powers[0]
	for i, n := range powers[1:] {
		stay := slices.Concat(powers[i+2:], others)
		sum += n
		if !p.MayStop(sum + strongest(stay, budget)) {
			return i + 1
		}
	}
	return len(powers)
}

// StakeBatch returns how many of the validators with these powers, in order, may join at the same time.
func (p Power) StakeBatch(powers []int64) int {
	var sum int64
	for i, n := range powers {
		sum += n
		if !p.MayStake(sum) {
			return i
		}
	}
	return len(powers)
}

// UnstakeBatch returns how many of the leaving validators, in order, may leave at the same time.
// remaining are the powers of the validators that stay in the set, and waiting those of the inactive
// validators that would take a free place. budget is the number of the strongest remaining validators that may fail.
func (p Power) UnstakeBatch(leaving []Power, remaining, waiting []int64, budget int) int {
	for i := range leaving {
		stay := slices.Clone(remaining)
		for _, l := range leaving[i+1:] {
			stay = append(stay, l.Live)
		}
		if !p.MayUnstake(Sum(leaving[:i+1]), strongest(waiting, Places(leaving[:i+1])), strongest(stay, budget)) {
			return i
		}
	}
	return len(leaving)
}

// Places counts the parts with voting power, each of which occupies a place in the active set.
func Places(parts []Power) (n int) {
	for _, p := range parts {
		if p.Total > 0 {
			n++
		}
	}
	return n
}

// Sum adds the parts of a set up.
func Sum(parts []Power) (sum Power) {
	for _, p := range parts {
		sum.Total, sum.Live = sum.Total+p.Total, sum.Live+p.Live
	}
	return sum
}

// Faults returns how many of the validators with these live powers may fail, strongest first,
// before the chain halts.
func (p Power) Faults(live []int64) (n int) {
	s := slices.Clone(live)
	slices.Sort(s)
	slices.Reverse(s)
	for _, v := range s {
		if !p.MayStop(v) {
			break
		}
		p.Live -= v
		n++
	}
	return n
}

// strongest sums the n largest powers.
func strongest(powers []int64, n int) (sum int64) {
	s := slices.Clone(powers)
	slices.Sort(s)
	slices.Reverse(s)
	for _, p := range s[:min(n, len(s))] {
		sum += p
	}
	return sum
}
