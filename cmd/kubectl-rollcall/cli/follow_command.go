package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

// followCommand returns the command "follow", which prints the progress of a run.
func (o *globalOptions) followCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "follow [RUN]",
		Short: "Show the progress of a run, and exit with its result",
		Long: `Prints the log of a run from its beginning, waits until the run ends, and exits with the
run's exit code. RUN is job/NAME, workflow/NAME or NAME, as status and history show it. Without
RUN, it follows the network's current or last run. The command changes nothing, and also
works for a run that has ended and is not deleted yet.`,
		Example: `  run=$(kubectl rollcall upgrade chain:v2 --wait=false -o json | jq -r .name)
  kubectl rollcall follow "$run"`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := o.runToFollow(cmd, args)
			if err != nil {
				return err
			}
			found, err := o.findRun(cmd, ref)
			if err != nil {
				return err
			}
			o.network = cmp.Or(found.Network, o.network)
			session, validatorNetwork, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			session.Common.Operation = found.Operation
			fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", found.Run, found.Operation)
			t := &target{session: session, network: validatorNetwork, run: found.Run}
			return t.followRun(cmd, found.Runner, runs.FollowOptions{StartTimeout: workflowStartTimeout}, found.DryRun)
		},
	}
}

// runToFollow returns the argument, or else the reference of the network's last run.
func (o *globalOptions) runToFollow(cmd *cobra.Command, args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	_, vnet, err := o.loadNetwork(cmd)
	if err != nil {
		return "", err
	}
	last := vnet.Status.LastOperation
	if last == nil || last.Run.Kind != "Job" && last.Run.Kind != "Workflow" {
		return "", fault.New(fault.Config, "the last operation of network %s, if any, did not run as a Job or a Workflow", vnet.Name).
			WithAdvice("name a run from: %s", remedy.History())
	}
	return strings.ToLower(last.Run.Kind) + "/" + last.Run.Name, nil
}

// findRun looks up a run by a reference of the form job/NAME, workflow/NAME or NAME.
func (o *globalOptions) findRun(cmd *cobra.Command, ref string) (runs.FoundRun, error) {
	session, err := o.connect(cmd, "")
	if err != nil {
		return runs.FoundRun{}, err
	}
	workflows, err := runs.NewWorkflows(session.Config, session.Clients.Namespace)
	if err != nil {
		return runs.FoundRun{}, err
	}
	return runs.Find(cmd.Context(), workflows, runs.Jobs{Kube: session.Clients.Kube, Namespace: session.Clients.Namespace}, ref)
}

// followCommandLine returns the command line that follows a run. It always includes the namespace, because the user may run it much later,
// with another default namespace.
func followCommandLine(cmd *cobra.Command, run runs.Run) string {
	caller := callerFromFlags(cmd)
	caller.Namespace, caller.Network = run.Namespace, "" // --network is not needed, because the run records its network
	return caller.Line(remedy.Follow(run.Ref()))
}
