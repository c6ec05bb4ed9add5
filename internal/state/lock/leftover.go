package lock

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// leftover reports whether a member still records a holding that a majority has ended, as after an outage
// of that member. Tokens never decrease, so the holding cannot regain a majority. ending is how it ended,
// if a member has recorded that. The holder's own release needs only one record, unless a majority still shows the holding.
func (l *Lock) leftover(v view, views []view) (ending string, is bool) {
	inForce := func(v view) bool {
		return v.err == nil && v.lock != nil && v.lock.Spec.Generation == l.generation && v.lock.Spec.FoundingGeneration == 0 && slices.Contains(l.members, v.m)
	}
	if !inForce(v) || v.lock.Spec.Holder == nil {
		return "", false
	}
	run, token, past := v.lock.Spec.Holder.Run.UID, v.lock.Spec.Token, 0
	holding, released := 0, false
	for _, other := range views {
		if !inForce(other) || other.lock.Spec.Token < token {
			continue
		}
		if heldBy(other.lock, run, token) {
			holding++
			continue
		}
		past++
		for _, p := range other.lock.Status.Previous {
			if p.Token == token && p.Run.UID == run {
				ending, released = p.Ending, released || precedesRelease(v.lock, p)
			}
		}
	}
	return ending, past >= l.quorum() || released && holding < l.quorum()
}

// precedesRelease reports whether a copy was last written before its holder began to release the lock. After
// a release that reached only a minority, a retry of the run may have continued the holding. It has then
// renewed a majority of the copies, and a takeover needs one of those.
func precedesRelease(stale *v1alpha1.DeploymentLock, p v1alpha1.PreviousHolder) bool {
	holder := stale.Spec.Holder
	sameClock := holder.Host == p.Host && holder.Pod == p.Pod
	return p.Ending == endReleased && sameClock && stale.Spec.RenewedAt.Before(p.EndedAt)
}
