package lock

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// leftover reports whether the member cluster of v still records a hold that has ended in the other clusters,
// for example after an outage. ending is how the hold ended, if a cluster has recorded that.
//
// A hold has ended if a majority is past it: tokens never decrease, so it cannot regain a majority. A single
// record of the holder's own release is also enough, unless a majority still shows the hold.
func (l *Lock) leftover(v view, views []view) (ending string, is bool) {
	hasCurrentList := func(v view) bool {
		if v.err != nil || v.lock == nil {
			return false
		}
		return v.lock.Spec.Generation == l.generation && v.lock.Spec.FoundingGeneration == 0 && slices.Contains(l.members, v.m)
	}
	if !hasCurrentList(v) || v.lock.Spec.Holder == nil {
		return "", false
	}
	run, token, past := v.lock.Spec.Holder.Run.UID, v.lock.Spec.Token, 0
	holding, released := 0, false
	for _, other := range views {
		if !hasCurrentList(other) || other.lock.Spec.Token < token {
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

// precedesRelease reports whether a cluster's lock object was last renewed before its holder released the
// lock.
//
// If a release reached only a minority of the clusters, a retry of the run may have continued the hold. That
// retry has renewed a majority of the objects after the release. They fail this check, which prevents a
// takeover.
func precedesRelease(stale *v1alpha1.DeploymentLock, p v1alpha1.PreviousHolder) bool {
	holder := stale.Spec.Holder
	sameClock := holder.Host == p.Host && holder.Pod == p.Pod
	return p.Ending == endReleased && sameClock && stale.Spec.RenewedAt.Before(p.EndedAt)
}
