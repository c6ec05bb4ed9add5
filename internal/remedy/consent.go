package remedy

import "github.com/rollcall-dev/rollcall/internal/operation"

// Continuing adds the consent flags of an interrupted command to the commands that continue its work.
// A confirmation, such as --yes or --old-is-stopped, is never repeated for the user.
func (a Advice) Continuing(interrupted Command) Advice {
	return a.Map(func(c Command) Advice {
		argument := c.submits().Command.Argument
		var kept []string
		switch {
		case c.External:
		case c.Is(Roll()): // it finishes the restarts of any operation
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
