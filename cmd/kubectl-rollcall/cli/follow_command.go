package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

func (o *options) followCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "follow RUN",
		Short: "Show the progress of a run, and exit with its result",
		Long: `Prints the log of a run from its beginning, waits until the run ends, and exits with the
run's exit code. RUN is job/NAME, workflow/NAME or NAME, as status and history show it. The
command changes nothing, and also works for a run that has ended and is not deleted yet.`,
		Example: `  run=$(kubectl rollcall upgrade chain:v2 --wait=false -o json | jq -r .name)
  kubectl rollcall follow "$run"`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := o.findRun(cmd, args[0])
			if err != nil {
				return err
			}
			o.network = cmp.Or(f.Network, o.network)
			s, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			s.Common.Operation = f.Operation
			fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", f.Run, f.Operation)
			t := &target{session: s, network: n, run: f.Run}
			return t.followRun(cmd, f.Runner, runs.Watch{StartTimeout: startTimeout}, f.DryRun)
		},
	}
}

func (o *options) findRun(cmd *cobra.Command, ref string) (runs.Found, error) {
	s, err := o.connect(cmd, "")
	if err != nil {
		return runs.Found{}, err
	}
	workflows, err := runs.Connect(s.Config, s.Clients.Namespace)
	if err != nil {
		return runs.Found{}, err
	}
	return runs.Find(cmd.Context(), workflows, runs.Jobs{Kube: s.Clients.Kube, Namespace: s.Clients.Namespace}, ref)
}

// followLine returns the command that follows a run. It always names the namespace, because it may be used much later.
func followLine(cmd *cobra.Command, run runs.Run) string {
	to := callerOf(cmd)
	to.Namespace, to.Network = run.Namespace, "" // the run names its network
	return to.Line(remedy.Follow(run.Ref()))
}
