package cli

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// followHelp is the last paragraph in the help of every command that submits a run (the Workflow or Job of an operation).
const followHelp = `The command submits an Argo Workflow, or a Job if the cluster has no Argo, and follows it.
After Ctrl-C or with --wait=false the run continues; kubectl rollcall follow returns to it.`

// operationCommands returns the commands for operation.All. Several operations can share a command, as scale-up and
// scale-down do.
func (o *globalOptions) operationCommands() (commands []*cobra.Command) {
	for _, op := range operation.All {
		if sameCommand := operation.ByCommand(op.Command.Name); sameCommand[0].Name == op.Name {
			commands = append(commands, o.operationCommand(sameCommand))
		}
	}
	return commands
}

// operationCommand returns the command that a group of operations shares. Its flags come from the last element of operations, whose
// parameters include those of all the other elements.
func (o *globalOptions) operationCommand(operations []operation.Operation) *cobra.Command {
	op := operations[len(operations)-1]
	cmd := &cobra.Command{
		Use:     strings.TrimSpace(op.Command.Name + " " + op.Command.ArgsUsage),
		Short:   cmp.Or(op.Command.Short, op.Title),
		Long:    longHelp(operations),
		Example: op.Command.Example,
		Args:    positionalArgs(op),
	}
	flags := addRunFlags(cmd, op)
	addYesFlag(cmd, op)
	addAliases(cmd, op)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		args, err := normalizeImageArg(cmd, op, args)
		if err != nil {
			return err
		}
		t, err := o.targetFromArgs(cmd, op, args)
		if err != nil {
			return err
		}
		values := flags.values()
		return flags.runAndPrintResult(cmd, t, func() error { return t.runOperation(cmd, op, flags.runner, values) })
	}
	return cmd
}

// runOperation validates the parameter values and asks for confirmation. It then submits the operation, or prints its plan for a dry run.
func (t *target) runOperation(cmd *cobra.Command, op operation.Operation, flags runnerFlags, values operation.Values) error {
	if t.argumentName != "" {
		values[t.argumentName] = t.argumentValue
	}
	if err := step.LoadFromParameters(&t.planConfig, values); err != nil {
		return err
	}
	snapshotURL, err := t.checkSources(cmd, values)
	if err != nil {
		return err
	}
	if err := t.confirmOperation(cmd, op, values); err != nil {
		return err
	}
	if snapshotURL != nil {
		return t.submitWithSecretURL(cmd, flags, values, snapshotURL)
	}
	if !isDryRun(values) || op.Command.PlanInCluster {
		return t.submit(cmd, flags, values)
	}
	return t.printPlan(cmd, flags, values)
}

func longHelp(operations []operation.Operation) string {
	var paragraphs []string
	for _, op := range operations {
		text := op.Description
		if len(operations) > 1 {
			text = string(op.Name) + ":\n" + text
		}
		paragraphs = append(paragraphs, text)
	}
	if notes := operations[0].Command.Notes; notes != "" {
		paragraphs = append(paragraphs, notes)
	}
	if c := operations[0].Command.Confirm; c != nil {
		paragraphs = append(paragraphs, confirmationHelp(c))
	}
	return strings.Join(append(paragraphs, followHelp), "\n\n")
}

func positionalArgs(op operation.Operation) cobra.PositionalArgs {
	argument, _ := op.Parameter(op.Command.Argument)
	switch acceptsSeveral := strings.Contains(op.Command.ArgsUsage, "..."); {
	case op.Command.Argument == "":
		return cobra.NoArgs
	case acceptsSeveral && argument.Required:
		return cobra.MinimumNArgs(1)
	case acceptsSeveral:
		return cobra.ArbitraryArgs
	case argument.Required:
		return cobra.ExactArgs(1)
	}
	return cobra.MaximumNArgs(1)
}
