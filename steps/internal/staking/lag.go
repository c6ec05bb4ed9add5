package staking

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// lagBlocks is how many blocks the commits need to show that a validator has stopped or resumed signing.
const lagBlocks = 3

// commitLag delays a batch while the signing voting power is about to change. The delay is bounded, because a
// validator may keep signing indefinitely from a pod that is not ready, or whose node does not respond.
type commitLag struct {
	ordinal int   // the validator whose state is changing
	since   int64 // the height at which the delay began
}

func (l *commitLag) pending(c *census.Census) bool {
	i := slices.IndexFunc(c.Validators, func(v census.Validator) bool { return v.Member != nil && !v.Elsewhere() && livenessChanging(c, v) })
	if i < 0 {
		return false
	}
	l.ordinal = c.Validators[i].Ordinal
	if l.since == 0 {
		l.since = c.Height
	}
	return c.Height < l.since+lagBlocks
}

// livenessChanging reports whether the commits are about to show a change for a validator. Either it counts as down
// but has voted again, or it counts as signing but its node seems down or has just restarted.
func livenessChanging(c *census.Census, v census.Validator) bool {
	if !c.Alive(v.Identity.Address) {
		return c.Streak(v.Identity.Address) > 0 || c.Voting(v)
	}
	return !workload.Ready(v.Pod) || v.NodeErr != nil || !c.Proven(v.Identity.Address, workload.Started(v.Pod), 1)
}
