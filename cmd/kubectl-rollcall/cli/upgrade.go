package cli

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/awaitheight"
)

func (o *options) upgrade() *cobra.Command {
	var t awaitheight.Target
	cmd := &cobra.Command{
		Use:   "upgrade [IMAGE]",
		Short: "Bring a new program to all validators at the height of the chain's upgrade, and follow the run",
		Long: `Waits for the height that the chain has planned. When the chain has stopped there, all
validators get the new program together, and each has to sign. Without an image they get
the template that waits. Ctrl-C leaves; the run goes on.`,
		Example: `  kubectl rollcall upgrade registry.example.com/chain:v2
  kubectl rollcall upgrade --dry-run`,
		Args: cobra.MaximumNArgs(1),
	}
	cmd.Flags().IntVar(&t.Height, "height", 0, "refuse if the chain plans its upgrade at another height")
	return o.operate(cmd, operation{
		Operation: step.Upgrade, onAll: true, ready: time.Hour, readyUsage: "how long the new program may take until each validator signs",
		own: func(a *aim, parameters map[string]string) {
			t.Image = cmd.Flags().Arg(0)
			a.parameter, a.value, a.planned.Target = "image", t.Image, t
			if t.Height != 0 {
				parameters["height"] = strconv.Itoa(t.Height)
			}
			if t.Image != "" {
				a.what = "upgrade to " + t.Image
			}
		},
	})
}
