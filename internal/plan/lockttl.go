package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// Only one run of Rollcall changes a network at a time. It holds a lock, which expires after a TTL if the run crashes.
// This file shortens that TTL when a stopped validator could be jailed before another run takes over.

// minLockTTL is long enough for the lock to survive a few failed renewals.
const minLockTTL = 20 * time.Second

// LockTTLBeforeJail returns a lock TTL, in seconds, with which another run can take over from a crashed run before a
// stopped validator is jailed. untilJail is the downtime after which the chain jails the validator. It returns 0 if the
// network's own TTL is short enough.
//
// The TTL is a third of untilJail, but at least minLockTTL. For example, if the validator is jailed after 90 seconds,
// the TTL is 30 seconds. A takeover needs about 1.5 TTLs, or 45 seconds, which leaves the other 45 seconds for the
// restart.
func LockTTLBeforeJail(vnet *v1alpha1.ValidatorNetwork, untilJail time.Duration) int32 {
	if seconds := max(minLockTTL, untilJail/3) / time.Second; seconds < time.Duration(vnet.Spec.Lock.TTLSeconds) {
		return int32(seconds)
	}
	return 0
}

// LockTTL returns the TTL with which a run renews the lock. That is spec.lock.ttlSeconds, unless the run's recorded
// plan specifies a shorter TTL.
func LockTTL(vnet *v1alpha1.ValidatorNetwork, runUID string) time.Duration {
	seconds := vnet.Spec.Lock.TTLSeconds
	if op := vnet.Status.LastOperation; op != nil && op.Run.UID == runUID && op.Phase == v1alpha1.OperationRunning {
		recorded, err := FromStatus(op)
		if err == nil && recorded.RollingRestart != nil &&
			recorded.RollingRestart.Upgrade != nil && recorded.RollingRestart.Upgrade.LockSeconds > 0 {
			seconds = min(seconds, recorded.RollingRestart.Upgrade.LockSeconds)
		}
	}
	return time.Duration(seconds) * time.Second
}
