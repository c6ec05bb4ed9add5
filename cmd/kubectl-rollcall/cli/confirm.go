package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// addYesFlag adds --yes to a command that asks for confirmation, unless the operation already has that parameter.
func addYesFlag(cmd *cobra.Command, op operation.Operation) {
	if op.Command.Confirm != nil && cmd.Flags().Lookup(operation.ParamYes) == nil {
		cmd.Flags().Bool(operation.ParamYes, false, "do not ask for confirmation")
	}
}

// confirmationHelp returns the sentence of a command's help that explains when the command asks for confirmation.
func confirmationHelp(c *operation.Confirmation) string {
	flags := "--yes"
	if c.SkipIfParameter != "" {
		flags += " or --" + operation.Parameter{Name: c.SkipIfParameter}.Flag()
	}
	return "The command asks for confirmation, unless " + flags + " is set."
}

// confirmOperation asks for confirmation if the operation's entry in operation.All requires it, and returns an error if the user declines. If
// the user confirms and the operation has the parameter "yes", confirmOperation sets that parameter in values.
func (t *target) confirmOperation(cmd *cobra.Command, op operation.Operation, values operation.Values) error {
	confirmation := op.Command.Confirm
	if confirmation == nil || isDryRun(values) || values[confirmation.SkipIfParameter] == "true" {
		return nil
	}
	if yes, err := cmd.Flags().GetBool(operation.ParamYes); yes || err != nil {
		return err
	}
	subject := cmp.Or(strings.ReplaceAll(values[operation.ParamNames], ",", ", "), "network "+t.network.Namespace+"/"+t.network.Name)
	confirmed, err := confirm(cmd, strings.ReplaceAll(confirmation.Consequence, "TARGET", subject))
	if err != nil {
		return err
	}
	if !confirmed {
		return fault.New(fault.Refused, "%s was not confirmed; nothing was changed", op.Name).WithAdvice("to see the plan, add --dry-run")
	}
	if op.HasParameter(operation.ParamYes) {
		values[operation.ParamYes] = "true"
	}
	return nil
}

// confirm prints a question, and reports whether the user has typed yes. The answer may end without a newline. If
// standard input is empty, as in a script, the error advises --yes.
func confirm(cmd *cobra.Command, question string) (bool, error) {
	out := cmd.ErrOrStderr()
	fmt.Fprint(out, question, " Type yes to confirm: ")
	var answer string
	readErr := make(chan error, 1)
	go func() { // a read from a terminal cannot be canceled
		line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answer = strings.TrimSpace(line)
		readErr <- err
	}()
	var err error
	select {
	case <-cmd.Context().Done():
		fmt.Fprintln(out)
		return false, fmt.Errorf("nothing was changed: %w", context.Cause(cmd.Context()))
	case err = <-readErr:
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return false, fault.Wrap(err, "cannot read the confirmation")
	case err != nil && answer == "":
		fmt.Fprintln(out)
		return false, fault.New(fault.Config, "no confirmation on standard input; nothing was changed").
			WithAdvice("add --yes, or --dry-run to show only the changes")
	}
	return strings.EqualFold(answer, "yes"), nil
}
