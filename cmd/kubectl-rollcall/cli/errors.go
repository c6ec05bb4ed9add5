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
	caller := remedy.Caller{Via: remedy.ViaPlugin}
	if e, ok := errors.AsType[*callerError](err); ok {
		caller = e.caller
	}
	fmt.Fprint(w, fault.Describe(err).Text(caller))
}

// callerError is a command's error together with the user's connection flags, such as --context. PrintError adds those flags to the commands
// that the error's advice suggests.
type callerError struct {
	error
	caller remedy.Caller
}

func (e *callerError) Unwrap() error { return e.error }

// attachCallerToErrors wraps the errors of cmd and its subcommands in a callerError. With JSON or YAML output, a failed operation also prints
// its error in that format.
func attachCallerToErrors(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			out := cmd.OutOrStdout() // save the writer now, because an operation redirects the command's output
			err := run(cmd, args)
			if err == nil {
				return nil
			}
			if printErr := printFailure(cmd, out, err); printErr != nil {
				err = errors.Join(err, printErr)
			}
			return &callerError{err, callerFromFlags(cmd)}
		}
	}
	for _, sub := range cmd.Commands() {
		attachCallerToErrors(sub)
	}
}

// usageError returns the error for an invalid command line, with the advice to read the command's help.
func usageError(cmd *cobra.Command, code fault.Code, err error) error {
	if cause := errors.Unwrap(err); cause != nil && errors.As(err, new(*pflag.InvalidValueError)) {
		err = fault.Wrap(cause, "%s", strings.TrimSuffix(err.Error(), ": "+cause.Error()))
	}
	return fault.New(code, "%w", err).WithAdvice("%s --help", cmd.CommandPath())
}

// explainArgErrors makes cmd and its subcommands report invalid positional arguments as usage errors.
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

// missingResultError returns the error for a successful run (a Workflow or Job) whose result is needed for -o json or -o yaml, but was not
// found in the run's log.
func missingResultError(resultName string) error {
	return fault.New(fault.Unexpected, "the run succeeded, but no %s was found in its log", resultName).
		WithAdvice("check that you have permission to get pods/log, and that the cluster runs this version of Rollcall with ROLLCALL_LOG_LEVEL info")
}
