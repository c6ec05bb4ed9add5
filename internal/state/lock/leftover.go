package lock

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// A lock that spans several Kubernetes clusters has one object in each. A cluster that was unreachable can still show a
// hold (one run's ownership of the lock) that has ended everywhere else. This file recognizes such a leftover, so that
// the next run need not wait for its TTL.

// isLeftoverHold reports whether the cluster of reading still records a hold that has ended in the other clusters.
// ending is how the hold ended, if a cluster has recorded that.
//
// Each hold has a fencing token, a number that rises with every acquisition. A hold has ended in either of these
// cases:
//   - A majority of the clusters have released it or have a newer token. Tokens never decrease, so the hold cannot
//     regain a majority.
//   - At least one cluster records that the holder released the lock, and fewer than a majority still show the hold.
func (l *Lock) isLeftoverHold(reading lockReading, allReadings []lockReading) (ending string, isLeftover bool) {
	hasCurrentList := func(reading lockReading) bool {
		if reading.err != nil || reading.lock == nil {
			return false
		}
		return reading.lock.Spec.Generation == l.generation && reading.lock.Spec.FoundingGeneration == 0 && slices.Contains(l.members, reading.cluster)
	}
	if !hasCurrentList(reading) || reading.lock.Spec.Holder == nil {
		return "", false
	}
	runUID, token, clustersWhereEnded := reading.lock.Spec.Holder.Run.UID, reading.lock.Spec.Token, 0
	clustersWithHold, released := 0, false
	for _, other := range allReadings {
		if !hasCurrentList(other) || other.lock.Spec.Token < token {
			continue
		}
		if isHeldBy(other.lock, runUID, token) {
			clustersWithHold++
			continue
		}
		clustersWhereEnded++
		for _, previous := range other.lock.Status.Previous {
			if previous.Token == token && previous.Run.UID == runUID {
				ending, released = previous.Ending, released || precedesRelease(reading.lock, previous)
			}
		}
	}
	return ending, clustersWhereEnded >= l.quorum() || released && clustersWithHold < l.quorum()
}

// precedesRelease reports whether a cluster's lock object was last renewed before its holder released the lock.
//
// previous is the history entry of that release, from another cluster. The result is false unless the same host and
// pod wrote both times, because times from different clocks cannot be compared.
//
// Suppose that a release reaches only one of three clusters. The same run is then retried, and continues its hold by
// renewing the other two objects. Those objects are newer than the release. They must not count as leftovers, or
// another run could take the lock away from the retry.
func precedesRelease(stale *v1alpha1.DeploymentLock, previous v1alpha1.PreviousHolder) bool {
	holder := stale.Spec.Holder
	sameClock := holder.Host == previous.Host && holder.Pod == previous.Pod
	return previous.Ending == endReleased && sameClock && stale.Spec.RenewedAt.Before(previous.EndedAt)
}
