package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// minLockTTL is long enough for the lock to survive a few failed renewals.
const minLockTTL = 20 * time.Second

// TTLBefore returns a lock TTL, in seconds, with which another run can take over from a crashed run before a
// stopped validator is jailed after untilJail. It returns 0 if the network's TTL is short enough. A takeover needs
// about 1.5 TTLs, which leaves half of the time for the restart.
func TTLBefore(n *v1alpha1.ValidatorNetwork, untilJail time.Duration) int32 {
	if seconds := max(minLockTTL, untilJail/3) / time.Second; seconds < time.Duration(n.Spec.Lock.TTLSeconds) {
		return int32(seconds)
	}
	return 0
}

// LockTTL returns the TTL with which a run renews the lock: that of the network, unless the run's
// recorded plan has a shorter one.
func LockTTL(n *v1alpha1.ValidatorNetwork, runUID string) time.Duration {
	seconds := n.Spec.Lock.TTLSeconds
	if op := n.Status.LastOperation; op != nil && op.Run.UID == runUID && op.Phase == v1alpha1.OperationRunning {
		p, err := Recorded(op)
		if err == nil && p.Rolling != nil &&
			p.Rolling.Upgrade != nil && p.Rolling.Upgrade.LockSeconds > 0 {
			seconds = min(seconds, p.Rolling.Upgrade.LockSeconds)
		}
	}
	return time.Duration(seconds) * time.Second
}
