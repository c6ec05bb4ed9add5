package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/steps/plan"
)

// checkSources checks where a run takes its image or its chain data from, before any object stores them.
func checkSources(cmd *cobra.Command, c plan.Config) error {
	if err := operation.CheckImage(c.Image); c.Image != "" && err != nil {
		return err
	}
	request, err := c.Request()
	if err == nil && chain.WithoutCredentials(request.Snapshot) != request.Snapshot {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the URL has a user or a query, and every viewer of the namespace can read it in the run.\n"+
			"To keep credentials in a Secret, use --snapshot '{ROLLCALL_RPC_SNAPSHOT}'; see docs/reference/snapshots.md#private-archives")
	}
	return err
}
