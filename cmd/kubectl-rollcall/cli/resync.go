package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/resync"
)

// confirmResync checks a resync's source, asks before data is deleted, and adds the answer to values.
func confirmResync(cmd *cobra.Command, name string, values operation.Values) error {
	var source resync.Source
	if err := step.Assign(&source, values); err != nil {
		return err
	}
	request, err := source.Request()
	if err != nil || isDryRun(values) || request.KeepOld || values[operation.ParamYes] == "true" {
		return err
	}
	when := "The deletion waits until the new data works, unless the volume cannot hold both"
	if !request.DeleteFirst {
		when += " and the validator does not sign"
	}
	when += "."
	confirmed, err := confirm(cmd, fmt.Sprintf("This deletes the chain data of %s, and any data that --keep-old has set aside before.\n"+
		"The new data comes from %s. The signing state is kept.\n%s", name, resync.Describe(request), when))
	if err == nil && !confirmed {
		err = fault.New(fault.Refused, "the resync was not confirmed; nothing was changed").Hint("to keep the previous data, add --keep-old")
	}
	values[operation.ParamYes] = "true"
	return err
}
