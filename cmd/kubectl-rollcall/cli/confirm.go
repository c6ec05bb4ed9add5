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

// addYesFlag adds --yes to a command that asks, unless the operation has that parameter itself.
func addYesFlag(cmd *cobra.Command, op operation.Operation) {
	if op.Command.Confirm != nil && cmd.Flags().Lookup(operation.ParamYes) == nil {
		cmd.Flags().Bool(operation.ParamYes, false, "do not ask for confirmation")
	}
}

// confirmNote explains in a command's help when it asks.
func confirmNote(c *operation.Confirmation) string {
	subject, flags := "On a terminal, the command", "--yes"
	if c.Always {
		subject = "The command"
	}
	if c.Unless != "" {
		flags += " or --" + operation.Parameter{Name: c.Unless}.Flag()
	}
	return subject + " asks for confirmation, unless " + flags + " is set."
}

// confirm asks the question that the table declares for an operation. It adds the answer to values
// if the run requires it.
func (t *target) confirm(cmd *cobra.Command, op operation.Operation, values operation.Values) error {
	c := op.Command.Confirm
	if c == nil || isDryRun(values) || values[c.Unless] == "true" || !c.Always && !interactive(cmd) {
		return nil
	}
	if yes, err := cmd.Flags().GetBool(operation.ParamYes); yes || err != nil {
		return err
	}
	subject := cmp.Or(strings.ReplaceAll(values[operation.ParamNames], ",", ", "), "network "+t.network.Namespace+"/"+t.network.Name)
	confirmed, err := confirm(cmd, strings.ReplaceAll(c.Consequence, "TARGET", subject))
	if err != nil {
		return err
	}
	if !confirmed {
		return fault.New(fault.Refused, "%s was not confirmed; nothing was changed", op.Name).Hint("to see the plan, add --dry-run")
	}
	if op.Accepts(operation.ParamYes) {
		values[operation.ParamYes] = "true"
	}
	return nil
}

// confirm asks a question that the user answers with yes. An answer may end without a newline.
// Standard input without any answer belongs to a script, which gets an error that names --yes.
func confirm(cmd *cobra.Command, question string) (bool, error) {
	out := cmd.ErrOrStderr()
	fmt.Fprint(out, question, " Type yes to confirm: ")
	var answer string
	read := make(chan error, 1)
	go func() { // a read from a terminal cannot be canceled
		line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answer = strings.TrimSpace(line)
		read <- err
	}()
	var err error
	select {
	case <-cmd.Context().Done():
		fmt.Fprintln(out)
		return false, fmt.Errorf("nothing was changed: %w", context.Cause(cmd.Context()))
	case err = <-read:
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return false, fault.Wrap(err, "cannot read the confirmation")
	case err != nil && answer == "":
		fmt.Fprintln(out)
		return false, fault.New(fault.Config, "no confirmation on standard input; nothing was changed").Hint("add --yes, or --dry-run to show only the changes")
	}
	return strings.EqualFold(answer, "yes"), nil
}
