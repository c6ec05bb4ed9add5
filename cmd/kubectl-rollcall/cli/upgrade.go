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
		Short: "Deploy a new binary to all validators at the height of the chain's upgrade, and follow the run",
		Long: `Adds the image to spec.upgrades for the upgrade that the chain plans, and waits for its
height. Each node that halts there gets the image, and must sign above the height. Without
an image the pods get their current pod template. If the run is lost, the watcher or the
reconcile CronJob carries out the upgrade. Ctrl-C stops following the run; the run continues.`,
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
