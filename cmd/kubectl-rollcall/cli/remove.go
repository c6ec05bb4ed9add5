package cli

import (
	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/step"
)

func (o *options) remove() *cobra.Command {
	return o.leaving(step.Remove, &cobra.Command{
		Use:   "remove NAME...",
		Short: "Take particular validators out of consensus, and follow the run",
		Long: `Unstakes the validators, proves that they left, and only then stops their pods, if
they are Rollcall's to stop. The network wants so many fewer afterwards. Ctrl-C leaves;
the run goes on.`,
		Example: `  kubectl rollcall remove bob && helm uninstall bob
  kubectl rollcall remove validator-2 --reason "disk fails"`,
	})
}

func (o *options) replace() *cobra.Command {
	return o.leaving(step.Replace, &cobra.Command{
		Use:   "replace NAME...",
		Short: "Have others take the places of particular validators, and follow the run",
		Long: `Brings in the next validators first, proves that they sign, and only then takes out
the ones that are named: the set never shrinks. Ctrl-C leaves; the run goes on.`,
		Example: `  kubectl rollcall replace carol && helm uninstall carol`,
	})
}

// leaving completes a command that takes out validators by name.
func (o *options) leaving(op step.Operation, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.MinimumNArgs(1)
	return o.operate(cmd, operation{Operation: op, readyUsage: "how long pods may take to become ready or to go, machines and volumes that come late included"})
}
