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

// Power of a set at one moment. All in voting power units.
type Power struct {
	Total int64 // T: power of the whole set
	Live  int64 // L: power of those who really signed the last commits
}

// OK reports whether the live power commits blocks: 3L > 2T.
func (p Power) OK() bool { return 3*p.Live > 2*p.Total }

// Margin is the power that may still fail before blocks stop; negative when
// they already have.
func (p Power) Margin() int64 {
	// The largest m with 3(L-m) > 2T.
	m := (3*p.Live - 2*p.Total - 1)
	if m < 0 {
		return -1
	}
	return m / 3
}

// String shows the numbers of the rule.
func (p Power) String() string {
	return fmt.Sprintf("%d of %d voting power is signing; more than %d is required", p.Live, p.Total, 2*p.Total/3)
}

// MayStake reports whether unproven power n may join: the live power must carry
// the larger set alone, since the newcomers may turn out not to sign.
func (p Power) MayStake(n int64) bool { return 3*p.Live > 2*(p.Total+n) }

// Less returns the set without a part of it.
func (p Power) Less(part Power) Power { return Power{p.Total - part.Total, p.Live - part.Live} }

// Replace returns the set in which admitted power, which may not sign, has taken the place of a part.
func (p Power) Replace(part Power, admitted int64) Power {
	return Power{p.Total - part.Total + admitted, p.Live - part.Live}
}

// MayUnstake reports whether a part of the set may leave, if admitted power takes its place and fault
// power fails right afterwards. Until the change is effective, the old set still needs its quorum.
// A silent part may always leave such a set, unless more power replaces it.
func (p Power) MayUnstake(part Power, admitted, fault int64) bool {
	harmless := part.Live == 0 && admitted <= part.Total
	return p.OK() && 3*part.Total <= p.Total && (harmless || p.Replace(part, admitted).Less(Power{Live: fault}).OK())
}

// MayStop reports whether a process with power n of the set may be stopped
// while its key stays in the set.
func (p Power) MayStop(n int64) bool { return 3*(p.Live-n) > 2*p.Total }

// StopBatch returns how many processes with these powers, in order, may be stopped at once:
// of one alone it is enough that blocks go on, with several the strongest others of the
// budget may fail, too.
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

// StakeBatch returns how many of the powers, in order, may join at once.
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

// UnstakeBatch returns how many of leaving, in order, may leave at once, each
// with the part of its power that signs. remaining are the powers of the members
// that stay in any case, and waiting those of the validators that wait for a place.
// budget is the number of the strongest remaining members that may fail.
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

// Places counts the parts that have a place in the set.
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

// Faults returns how many of the strongest of the given live powers may fail, one
// after the other, before blocks stop.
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
