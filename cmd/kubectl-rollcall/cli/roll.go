package cli

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) roll() *cobra.Command {
	var atOnce int
	cmd := &cobra.Command{
		Use:   "roll [NAME...]",
		Short: "Restart validators, the next only when the last one signs again, and follow the run",
		Long: `Brings the workload's new template to each validator, or restarts them all where none
waits; only those that are named, if any are. One that doesn't sign with the new template
gets the old one back. Ctrl-C leaves; the run goes on.`,
		Example: `  kubectl rollcall roll --reason "new image"
  kubectl rollcall roll validator-2`,
	}
	cmd.Flags().IntVar(&atOnce, "at-once", 1, "most validators to restart at once, if the others can spare them; the first goes alone")
	return o.operate(cmd, operation{
		Operation: step.Roll, readyUsage: "how long a restarted validator may take until it signs again",
		own: func(a *aim, parameters map[string]string) {
			a.planned.AtOnce, parameters["atOnce"] = atOnce, strconv.Itoa(atOnce)
		},
	})
}
