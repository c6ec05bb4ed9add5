package lock

import (
	"slices"
)

// leftover reports whether a member still records a holding that a majority has ended, as after an outage
// of that member. Tokens never decrease, so the holding cannot regain a majority. ending is how it ended,
// if a member has recorded that.
func (l *Lock) leftover(v view, views []view) (ending string, is bool) {
	inForce := func(v view) bool {
		return v.err == nil && v.lock != nil && v.lock.Spec.Generation == l.generation && v.lock.Spec.FoundingGeneration == 0 && slices.Contains(l.members, v.m)
	}
	if !inForce(v) || v.lock.Spec.Holder == nil {
		return "", false
	}
	run, token, past := v.lock.Spec.Holder.Run.UID, v.lock.Spec.Token, 0
	for _, other := range views {
		if !inForce(other) || other.lock.Spec.Token < token || heldBy(other.lock, run, token) {
			continue
		}
		past++
		for _, p := range other.lock.Status.Previous {
			if p.Token == token && p.Run.UID == run {
				ending = p.Ending
			}
		}
	}
	return ending, past >= l.quorum()
}
