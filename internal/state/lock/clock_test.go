//go:build integration

package lock_test

import (
	"math"
	"time"

	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

// virtualTime is a fake clock that advances only when the lock pauses, by exactly that pause.
// Requests take no time on it, so what a test measures does not depend on the machine's load.
type virtualTime struct{ *clocktesting.FakeClock }

func newVirtualTime() virtualTime { return virtualTime{clocktesting.NewFakeClock(time.Now())} }

func (v virtualTime) use(o *lock.Options) { o.Clock = v }

func (v virtualTime) NewTimer(d time.Duration) clock.Timer {
	defer v.Step(d)
	return v.FakeClock.NewTimer(d)
}

// neverPolls is a clock whose timers of a second or more never fire. Those are the polls of a
// waiter with the default TTL.
type neverPolls struct{ clock.RealClock }

func (c neverPolls) NewTimer(d time.Duration) clock.Timer {
	if d >= time.Second {
		d = math.MaxInt64
	}
	return c.RealClock.NewTimer(d)
}
