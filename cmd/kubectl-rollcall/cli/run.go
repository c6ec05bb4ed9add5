package cli

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
)

// runFlags are those of every command that submits a run.
type runFlags struct {
	argo        runner
	reason      string
	wait, ready time.Duration
	trouble     time.Duration
}

// add adds the flags. ready is the templates' own default, and readyUsage says for what.
func (f *runFlags) add(cmd *cobra.Command, ready time.Duration, readyUsage string) {
	cmd.Flags().StringVar(&f.reason, "reason", "", "why; for people who must wait")
	cmd.Flags().DurationVar(&f.wait, "lock-wait", 10*time.Minute, "how long to wait while another run works on the network; 0s refuses at once")
	cmd.Flags().DurationVar(&f.ready, "ready-timeout", ready, readyUsage)
	cmd.Flags().DurationVar(&f.trouble, "trouble-after", 45*time.Second, "how long a new pod may be in trouble that waiting can't end, such as an image that is missing")
	f.argo.flag(cmd)
}

// parameters are the workflow's.
func (f *runFlags) parameters(cmd *cobra.Command) map[string]string {
	p := map[string]string{"reason": f.reason, "lockWait": f.wait.String()}
	if cmd.Flags().Changed("ready-timeout") { // the templates have their own defaults
		p["readyTimeout"] = f.ready.String()
	}
	if cmd.Flags().Changed("trouble-after") {
		p["troubleAfter"] = f.trouble.String()
	}
	return p
}

// operation is what differs between the commands that work on particular validators.
type operation struct {
	step.Operation
	ready      time.Duration // see runFlags.add; 10 minutes when 0
	readyUsage string
	onAll      bool // its arguments name no validators
	dryByRun   bool // its plan comes from a workflow: people may have no right to Secrets
	// own adds what the command's own flags say; nil where it has none.
	own func(a *aim, parameters map[string]string)
}

// operate completes a command that submits an operation, or shows its plan.
func (o *options) operate(cmd *cobra.Command, op operation) *cobra.Command {
	var f runFlags
	f.add(cmd, cmp.Or(op.ready, 10*time.Minute), op.readyUsage)
	dryRun := cmd.Flags().Bool("dry-run", false, "show the plan and stop")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if op.onAll {
			names = nil
		}
		a, err := o.aimAt(cmd, op.Operation, names)
		if err != nil {
			return err
		}
		parameters := f.parameters(cmd)
		if op.own != nil {
			op.own(a, parameters)
		}
		if *dryRun {
			if !op.dryByRun {
				return a.plan(cmd, f.argo, parameters)
			}
			parameters["dryRun"] = "true"
		}
		return a.submit(cmd, f.argo, parameters)
	}
	return cmd
}
