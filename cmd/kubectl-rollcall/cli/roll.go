package cli

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) roll() *cobra.Command {
	var atOnce int
	var noRollback bool
	cmd := &cobra.Command{
		Use:   "roll [NAME...]",
		Short: "Restart validators, the next only when the last one signs again, and follow the run",
		Long: `Deploys the pod template to each validator that lacks it, or restarts all validators if
none does. With names, only those validators are restarted. A validator that does not sign
with a new template is rolled back. Ctrl-C stops following the run; the run continues.`,
		Example: `  kubectl rollcall roll --reason "new image"
  kubectl rollcall roll validator-2`,
	}
	cmd.Flags().IntVar(&atOnce, "at-once", 1, "most validators to restart at once, if the others can spare them; the first goes alone")
	cmd.Flags().BoolVar(&noRollback, "no-rollback", false, "keep a new pod template on a validator that does not sign with it; for releases that migrate data")
	return o.operate(cmd, operation{
		Operation: step.Roll, readyUsage: "how long a restarted validator may take until it signs again",
		own: func(a *aim, parameters map[string]string) {
			a.planned.AtOnce, parameters["atOnce"] = atOnce, strconv.Itoa(atOnce)
			if noRollback {
				a.planned.NoRollback, parameters["noRollback"] = true, "true"
			}
		},
	})
}
