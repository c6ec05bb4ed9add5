package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// PrintError writes a command's error as the lines "error:", "cause:" and "next:". Commands
// return their errors and never print them.
func PrintError(w io.Writer, err error) {
	to := remedy.Caller{Via: remedy.ViaPlugin}
	if e, ok := errors.AsType[*callerError](err); ok {
		to = e.caller
	}
	fmt.Fprint(w, fault.Describe(err).Text(to))
}

// callerError is a command's error, with the connection flags that the commands in its advice must repeat.
type callerError struct {
	error
	caller remedy.Caller
}

func (e *callerError) Unwrap() error { return e.error }

// attachCallerToErrors wraps the errors of cmd and its subcommands in a callerError. With JSON or YAML output, a
// printErr operation also prints its error in that format.
func attachCallerToErrors(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			out := cmd.OutOrStdout() // an operation redirects it
			err := run(cmd, args)
			if err == nil {
				return nil
			}
			if printErr := printFailure(cmd, out, err); printErr != nil {
				err = errors.Join(err, printErr)
			}
			return &callerError{err, callerOf(cmd)}
		}
	}
	for _, sub := range cmd.Commands() {
		attachCallerToErrors(sub)
	}
}

// usageError points to the help of a command whose command line is invalid.
func usageError(cmd *cobra.Command, code fault.Code, err error) error {
	if cause := errors.Unwrap(err); cause != nil && errors.As(err, new(*pflag.InvalidValueError)) {
		err = fault.Wrap(cause, "%s", strings.TrimSuffix(err.Error(), ": "+cause.Error()))
	}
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
