package restart

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// jailDeadlineError returns the error for a restarted node that does not work yet, when jailing is near. The
// validator at risk is the node itself, or one that reaches the chain only through it (t.Dependents). It returns nil
// if no validator misses blocks because of the node. missing describes what the node still has to do.
func (g *Runner) jailDeadlineError(c *census.Census, v *census.Validator, t *v1alpha1.Transition, missing string) error {
	silent := slices.DeleteFunc(slices.Clone(t.Dependents), func(name string) bool {
		o, known := c.Units.Order.Ordinal(name)
		return !known || c.Get(o) == nil || !c.Absent(c.Get(o).Identity.Address)
	})
	late := fault.New(fault.TimedOut, "%s is not signing: waited for it %s", c.Title(v.Ordinal), missing)
	if len(silent) > 0 {
		late = fault.New(fault.TimedOut, "%s cannot sign: waited for %s %s", fault.Names(silent), c.Title(v.Ordinal), missing)
	} else if v.Member == nil {
		return nil
	}
	if v.Pod == nil || gate.IsStarting(v.Pod, g.RestartTime()) {
		return outOfTimeError{late}
	}
	return late
}
