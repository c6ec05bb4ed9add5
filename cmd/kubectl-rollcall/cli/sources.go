package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/steps/plan"
)

// checkSources checks where a run takes its image or its chain data from, before any object stores them.
func checkSources(cmd *cobra.Command, c plan.Config) error {
	if c.Image != "" && !operation.IsImage(c.Image) {
		return fault.New(fault.Config, "%q is not a valid image name", c.Image).Hint("use the form registry.example.com/chain:v1")
	}
	request, err := c.Request()
	if err == nil && chain.WithoutCredentials(request.Snapshot) != request.Snapshot {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the URL has a user or a query, and every viewer of the namespace can read it in the run.\n"+
			"To keep credentials in a Secret, use --snapshot '{ROLLCALL_RPC_SNAPSHOT}'; see docs/reference/snapshots.md#private-archives")
	}
	return err
}
