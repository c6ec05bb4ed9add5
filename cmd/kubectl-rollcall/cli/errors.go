package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// PrintError writes a command's error as the lines "error:", "cause:" and "next:". Commands
// return their errors and never print them.
func PrintError(w io.Writer, err error) {
	fmt.Fprint(w, fault.Describe(step.AdaptHints(step.Plugin, err)))
}

// usageError points to the help of a command whose command line is invalid.
func usageError(cmd *cobra.Command, code fault.Code, err error) error {
	return fault.New(code, "%w", err).Hint("%s --help", cmd.CommandPath())
}

// explainArgErrors turns the errors of positional arguments into usage errors, in cmd and below it.
func explainArgErrors(cmd *cobra.Command) {
	if validate := cmd.Args; validate != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := validate(cmd, args); err != nil {
				return usageError(cmd, fault.CodeOf(err), err)
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		explainArgErrors(sub)
	}
}

// missingResult is the error of -o json or yaml when a run succeeded but its result is unknown.
func missingResult(what string) error {
	return fault.New(fault.Unexpected, "the run succeeded, but no %s was found in its log", what).
		Hint("check that you have permission to get pods/log, and that the cluster runs this version of Rollcall with ROLLCALL_LOG_LEVEL info")
}
