package cli

import (
	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) rotate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate NAME",
		Short: "Give a validator a new consensus key, and follow the run",
		Long: `Has the chain take the key that the validator's Secret holds, restarts its pod with it, and
proves that it signs. Before, put the new key into the Secret, and keep the old one until
the run has ended. Where a remote signer has the key, put the new one's public half there: the
run says when to swap the signers. Ctrl-C leaves; the run goes on.`,
		Example: `  kubectl rollcall rotate validator-2 --dry-run
  kubectl rollcall rotate validator-2 --reason "the old key was on a laptop"`,
		Args: cobra.ExactArgs(1),
	}
	return o.operate(cmd, operation{
		Operation: step.Rotate, dryByRun: true, readyUsage: "how long the restarted validator may take until it signs again, and you to swap its signers",
	})
}
