package gate

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file handles a risk on chains that also have validators outside this ValidatorNetwork. Such a chain continues
// while all nodes of this network are down. Rollcall then cannot read the height, and so cannot tell when to roll back
// a failed restart before the validator is jailed.

// unobservedRollbackTime is how long it takes to try a failing pod template and roll it back, if only the pod's status
// shows the failure.
const unobservedRollbackTime = 3 * time.Minute

// checkRollbackObservable returns an error for a restart with a new pod template if a rollback could come too late.
// That is so if the validator would be jailed within unobservedRollbackTime, and no other node could report the chain's
// height meanwhile. c is the observed state of the pods and the chain. jailBudget is the number of blocks that the
// validator can miss before it is jailed.
func checkRollbackObservable(c *census.Census, ordinal int, restart *v1alpha1.Transition, jailBudget int64) error {
	if !transition.CanRollBack(restart) || len(c.UnmanagedValidators) == 0 {
		return nil
	}
	if c.BlockInterval <= 0 || c.DurationOfBlocks(jailBudget) >= unobservedRollbackTime || guardswitch.DisabledByTest("blind-trial") {
		return nil
	}
	budgetText := census.FormatBlocks(int(jailBudget), c.BlockInterval)
	return c.RequireOtherObserver(ordinal, "a failing pod template is rolled back before "+c.DisplayName(ordinal)+" is jailed, after "+budgetText)
}
