package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// leastTTL lets a run outlast a few failed renewals.
const leastTTL = 20 * time.Second

// TTLBefore returns the lock TTL in seconds under which the successor of a lost run acts before an
// outage of untilJail has passed; 0 if the network's TTL does. A takeover needs about 1.5 TTLs, and
// the validator needs the other half of the time to restart.
func TTLBefore(n *v1alpha1.ValidatorNetwork, untilJail time.Duration) int32 {
	if seconds := max(leastTTL, untilJail/3) / time.Second; seconds < time.Duration(n.Spec.Lock.TTLSeconds) {
		return int32(seconds)
	}
	return 0
}

// LockTTL returns the TTL with which a run renews the lock: that of the network, unless the run's
// recorded plan has a shorter one.
func LockTTL(n *v1alpha1.ValidatorNetwork, runUID string) time.Duration {
	seconds := n.Spec.Lock.TTLSeconds
	if op := n.Status.LastOperation; op != nil && op.Run.UID == runUID && op.Phase == v1alpha1.OperationRunning {
		if p, err := Recorded(op); err == nil && p.Rolling != nil && p.Rolling.Upgrade != nil && p.Rolling.Upgrade.LockSeconds > 0 {
			seconds = min(seconds, p.Rolling.Upgrade.LockSeconds)
		}
	}
	return time.Duration(seconds) * time.Second
}
