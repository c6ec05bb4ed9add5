package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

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
		return false, fmt.Errorf("cannot read the confirmation: %w", err)
	case err != nil && answer == "":
		fmt.Fprintln(out)
		return false, fault.New(fault.Config, "no confirmation on standard input; nothing was changed").Hint("add --yes, or --dry-run to show only the changes")
	}
	return strings.EqualFold(answer, "yes"), nil
}
