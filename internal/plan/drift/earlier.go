package drift

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// lastRollHasFailed reports whether the last operation is a roll of the present templates that has failed. Earlier releases
// recorded a failed template only there.
func (f *finder) lastRollHasFailed() bool {
	if !f.lastFailed(operation.Roll, fault.TimedOut) {
		return false
	}
	recorded, err := plan.FromStatus(f.vnet.Status.LastOperation)
	return err == nil && recorded.RollingRestart != nil &&
		recorded.RollingRestart.TemplatesHash == f.observed.NodeStates.TemplatesHash(recorded.RollingRestart.Ordinals)
}
