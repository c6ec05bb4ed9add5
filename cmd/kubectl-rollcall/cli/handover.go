package cli

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) handover() *cobra.Command {
	var stopped, in, out bool
	var floor int
	cmd := &cobra.Command{
		Use:   "handover NAME",
		Short: "Move a validator's consensus key to another signer, and follow the run",
		Long: `Has the old place let go of the key, proves that it is silent, says from which height on
the new signer may sign, and waits until it does: the key is never in two places. Before,
put the public half of the key into the validator's Secret, instead of the key. Ctrl-C
leaves; the run goes on.

To another network it takes three runs: --in there, with a key of its own in the Secret, until
the node has caught up; --out here, which tells a height, the floor; and --in --floor N there,
with the key in the Secret.`,
		Example: `  kubectl rollcall handover validator-2 --dry-run
  kubectl rollcall handover validator-2                    # from its Secret to a remote signer
  kubectl rollcall handover validator-2 --old-is-stopped   # from one remote signer to another

  kubectl --context east rollcall handover validator-0 --in              # to another network
  kubectl rollcall handover validator-2 --out
  kubectl --context east rollcall handover validator-0 --in --floor 48231`,
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&stopped, "old-is-stopped", false, "a remote signer had the key, and you made sure that it never signs again")
	cmd.Flags().BoolVar(&in, "in", false, "the key comes from another network to this one")
	cmd.Flags().BoolVar(&out, "out", false, "the key goes from this network to another one")
	cmd.Flags().IntVar(&floor, "floor", 0, "with --in: the height that --out has told; without it the node runs without the key")
	cmd.MarkFlagsMutuallyExclusive("in", "out")
	cmd.MarkFlagsMutuallyExclusive("out", "floor")
	return o.operate(cmd, operation{
		Operation: step.Handover, dryByRun: true, readyUsage: "how long you may take to start the new signer, until the validator signs again",
		own: func(_ *aim, parameters map[string]string) {
			parameters["oldIsStopped"] = strconv.FormatBool(stopped)
			for side, asked := range map[step.Side]bool{step.In: in, step.Out: out} {
				if asked {
					parameters["side"] = string(side)
				}
			}
			if cmd.Flags().Changed("floor") {
				parameters["floor"] = strconv.Itoa(floor)
			}
		},
	})
}
