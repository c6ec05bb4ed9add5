package remedy

import "github.com/rollcall-dev/rollcall/internal/operation"

// WithConsentFlagsFrom copies flags from an interrupted command to the commands in the advice that continue its work.
// For example, after "roll --allow-pause" was interrupted, a suggested "roll" gets --allow-pause too.
//
// It copies only the flags with which the user accepted a risk, such as --allow-pause (the chain may stop producing
// blocks for a moment). It never copies a confirmation such as --yes or --old-is-stopped, which the user must give
// again.
func (a Advice) WithConsentFlagsFrom(interrupted Command) Advice {
	return a.MapCommands(func(suggested Command) Advice {
		mainArgument := suggested.submittedOperation().Command.Argument // the parameter that is the positional argument
		var copiedParameters []string
		switch {
		case suggested.External: // the command is not about this network, so nothing is copied
		case suggested.HasSameTypeAndName(Roll()): // the roll command finishes the interrupted restarts of any operation
			copiedParameters = []string{operation.ParamAllowPause, operation.ParamNoRollback}
			if suggested.Values[mainArgument] == "" && interrupted.Values[operation.ParamOutdated] != "" { // or it could restart every node
				copiedParameters = append(copiedParameters, operation.ParamOutdated)
			}
		case suggested.HasSameTypeAndName(interrupted) && suggested.Values[mainArgument] == interrupted.Values[mainArgument]:
			copiedParameters = []string{operation.ParamAllowPause, operation.ParamAbandonDelegations, operation.ParamKeepOld}
		}
		for _, parameter := range copiedParameters {
			suggested = suggested.WithParameter(parameter, interrupted.Values[parameter])
		}
		return suggested.Advice()
	})
}
