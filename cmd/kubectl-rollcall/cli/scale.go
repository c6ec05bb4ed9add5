package cli

import (
	"time"

	"github.com/spf13/cobra"
)

func (o *options) scale() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:   "scale N",
		Short: "Bring the network to N validators, and follow the run",
		Long: `Submits the workflow scale-up or scale-down, whichever leads to N, or a Job where there
is no Argo, and shows what its steps say. It ends with 0 when N validators are reached.
Ctrl-C leaves; the run goes on.`,
		Example: `  kubectl rollcall scale 5 --reason "more capacity"
  kubectl rollcall scale 7 --ready-timeout 30m   # machines come slowly`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := o.aim(cmd, args[0])
			if err != nil {
				return err
			}
			return a.submit(cmd, f.argo, f.parameters(cmd))
		},
	}
	f.add(cmd, 10*time.Minute, "how long pods may take to become ready, machines and volumes that come late included")
	return cmd
}
