package remedy

import "github.com/rollcall-dev/rollcall/internal/operation"

// Continuing copies the flags by which the user accepted a risk, such as --allow-pause, from an interrupted
// command to the suggested commands that continue its work. It never copies a confirmation, such as --yes or
// --old-is-stopped.
func (a Advice) Continuing(interrupted Command) Advice {
	return a.Map(func(c Command) Advice {
		argument := c.submits().Command.Argument
		var kept []string
		switch {
		case c.External:
		case c.Is(Roll()): // roll finishes the interrupted restarts of any operation
			kept = []string{operation.ParamAllowPause, operation.ParamNoRollback}
		case c.Is(interrupted) && c.Values[argument] == interrupted.Values[argument]:
			kept = []string{operation.ParamAllowPause, operation.ParamAbandonDelegations, operation.ParamKeepOld}
		}
		for _, parameter := range kept {
			c = c.With(parameter, interrupted.Values[parameter])
		}
		return c.Advice()
	})
}
