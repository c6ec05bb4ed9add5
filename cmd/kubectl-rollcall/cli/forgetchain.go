package cli

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/forget"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// forgetFlags are the flags of forget-chain.
type forgetFlags struct {
	yes, dryRun bool
	lockWait    time.Duration
	output      *outputFlag
}

// forgetChainCommand returns the command "forget-chain". After a chain was reset or relaunched, the command removes what Rollcall has recorded
// about the previous chain.
func (o *globalOptions) forgetChainCommand() *cobra.Command {
	var f forgetFlags
	cmd := &cobra.Command{
		Use:   forget.Operation,
		Short: "Forget the previous chain after a reset or a relaunch",
		Long: `Removes what Rollcall has recorded about the previous chain: the status, the upgrades that runs
have added to the spec, halt heights and retired validators. If the nodes have a new chain ID,
it recreates the ValidatorNetwork with that ID. It prints the changes, asks, and takes the lock.

The command is refused unless the nodes run another history, or are stopped and have no claims.
Beside a new chain, it is also refused while a claim exists that no node of that chain uses.
It starts and stops no pod, and changes no key, volume or signing state.`,
		Example: `  kubectl rollcall forget-chain --dry-run
  kubectl rollcall forget-chain --yes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			session, _, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			result, err := f.run(cmd, session)
			if err != nil {
				return err
			}
			return f.output.print(cmd.OutOrStdout(), result)
		},
	}
	f.output = addOutputFlag(cmd)
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the changes, and apply nothing")
	cmd.Flags().DurationVar(&f.lockWait, "lock-wait", 2*time.Minute, "how long to wait while another run holds the lock")
	return cmd
}

// run prints the planned changes. Unless this is a dry run, it then asks for confirmation and applies them.
func (f *forgetFlags) run(cmd *cobra.Command, s *step.Session) (forgetResult, error) {
	forgetPlan, err := forget.Prepare(cmd.Context(), s)
	if errors.Is(err, forget.ErrNothingRecorded) {
		return forgetResult{Changes: []string{}, Message: "Nothing to forget: " + err.Error() + "."}, nil
	}
	if err != nil {
		return forgetResult{}, err
	}
	out := f.output.progressWriter(cmd)
	fmt.Fprintf(out, "Network %s/%s has left its recorded chain: %s.\nChanges:\n", s.Network.Namespace, s.Network.Name, forgetPlan.Evidence)
	for _, change := range forgetPlan.Changes {
		fmt.Fprintln(out, " ", change)
	}
	for _, warning := range forgetPlan.Warnings {
		fmt.Fprintln(out, "Warning:", warning)
	}
	if f.dryRun {
		return forgetResult{forgetPlan.Changes, forgetPlan.Warnings, "Dry run: nothing was changed."}, nil
	}
	if !f.yes {
		agreed, err := confirm(cmd, "Forget the previous chain?")
		if err != nil {
			return forgetResult{}, err
		}
		if !agreed {
			return forgetResult{}, fault.New(fault.Refused, "%s was not confirmed; nothing was changed", forget.Operation)
		}
	}
	result := forgetResult{forgetPlan.Changes, forgetPlan.Warnings, "The previous chain is forgotten. Next: " + callerFromFlags(cmd).Render(forgetPlan.Next)}
	return result, forgetPlan.Apply(cmd.Context(), s, f.lockWait)
}

// forgetResult is the output of forget-chain.
type forgetResult struct {
	Changes  []string `json:"changes"`
	Warnings []string `json:"warnings,omitempty"`
	Message  string   `json:"message"`
}

func (r forgetResult) writeText(w io.Writer) error {
	_, err := fmt.Fprintln(w, r.Message)
	return err
}
