package gate

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file handles transitions on a chain that continues while all of the network's nodes are down.

// blindTrial is how long a failing pod template and its rollback take when only the pod's status
// shows the failure.
const blindTrial = 3 * time.Minute

// refuseBlindTrial refuses a new template for a validator that may miss only a few blocks, if no
// other node would report the height at which the rollback is due.
func refuseBlindTrial(c *census.Census, ordinal int, t *v1alpha1.Transition, mayMiss int64) error {
	if !transition.Revertible(t) || len(c.Others) == 0 || c.Interval <= 0 || c.Lasts(mayMiss) >= blindTrial || control.Disabled("blind-trial") {
		return nil
	}
	return c.RefuseUnobserved(ordinal, "a failing pod template is rolled back before "+c.Title(ordinal)+" is jailed, after "+census.Blocks(int(mayMiss), c.Interval))
}
