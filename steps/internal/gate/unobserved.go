package gate

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file handles restarts on a chain that external validators keep running while all nodes of this network are
// down. No node of this network can then report the height.

// unobservedTrialTime is how long it takes to try a failing pod template and roll it back, if only the pod's status
// shows the failure.
const unobservedTrialTime = 3 * time.Minute

// refuseUnobservedTrial refuses a new pod template for a validator that may miss only a few blocks, if no other node
// could report the height at which the rollback must start.
func refuseUnobservedTrial(c *census.Census, ordinal int, t *v1alpha1.Transition, mayMiss int64) error {
	if !transition.Revertible(t) || len(c.Others) == 0 {
		return nil
	}
	if c.Interval <= 0 || c.Lasts(mayMiss) >= unobservedTrialTime || control.Disabled("blind-trial") {
		return nil
	}
	return c.RefuseUnobserved(ordinal, "a failing pod template is rolled back before "+c.Title(ordinal)+" is jailed, after "+census.Blocks(int(mayMiss), c.Interval))
}
