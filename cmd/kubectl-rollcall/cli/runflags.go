package cli

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

// runnerFlags select how an operation runs: as an Argo Workflow or as a Job.
type runnerFlags struct {
	instance string
	asJob    bool
	wait     bool // whether to follow the Workflow or Job until it ends; a dry run is always followed
}

const instanceFlag = "instanceid" // the same flag name as in Argo's CLI

func (r *runnerFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.asJob, "without-argo", false, "run the operation as a Job, even if Argo is installed")
	cmd.Flags().StringVar(&r.instance, instanceFlag, os.Getenv("ARGO_INSTANCEID"),
		"instance ID of the Argo controller for the namespace; detected if omitted")
}

// instanceID returns the Argo controller's instance ID, or nil if it must be detected.
func (r *runnerFlags) instanceID(cmd *cobra.Command) *string {
	if r.instance == "" && !cmd.Flags().Changed(instanceFlag) {
		return nil
	}
	return &r.instance
}

// operationFlags are the flags of a command that submits an operation.
type operationFlags struct {
	runner    runnerFlags
	operation operation.Operation
	flagSet   *pflag.FlagSet
	output    *outputFlag
}

// addRunFlags adds the flags of an operation's parameters.
func addRunFlags(cmd *cobra.Command, op operation.Operation) *operationFlags {
	f := &operationFlags{operation: op, flagSet: cmd.Flags(), output: addRunOutputFlag(cmd)}
	f.runner.addTo(cmd)
	f.flagSet.BoolVar(&f.runner.wait, "wait", true, "follow the run until it ends; with --wait=false, exit code 0 means only that the run was submitted")
	f.flagSet.Lookup("output").Usage += "; prints the run's result, its name with --wait=false, or the plan of a dry run"
	for _, param := range op.Parameters() {
		switch {
		case op.Flags(param) == nil: // the parameter has no flag
		case len(param.Choices) == 0:
			addFlag(f.flagSet, param)
		default:
			var names []string
			for _, choice := range param.Choices {
				f.flagSet.Bool(choice.Value, false, flagUsage(choice.Description))
				names = append(names, choice.Value)
			}
			cmd.MarkFlagsMutuallyExclusive(names...)
		}
	}
	if len(op.Command.ExclusiveFlags) > 0 {
		cmd.MarkFlagsMutuallyExclusive(op.Command.ExclusiveFlags...)
	}
	return f
}

// addFlag adds the flag of an operation's parameter. It panics if the parameter's default has the wrong type.
func addFlag(set *pflag.FlagSet, p operation.Parameter) {
	name, usage := p.Flag(), flagUsage(p.Description)
	switch p.Kind {
	case operation.Text:
		set.String(name, "", usage)
	case operation.Integer:
		set.Int(name, 0, usage)
	case operation.Concurrency:
		set.Var(new(operation.RestartLimit), name, usage)
	case operation.Boolean:
		set.Bool(name, false, usage)
	case operation.Duration:
		set.Duration(name, 0, usage)
	}
	flag := set.Lookup(name)
	if err := flag.Value.Set(cmp.Or(p.Default, flag.DefValue)); err != nil {
		panic(fmt.Sprintf("default of parameter %s: %v", p.Name, err))
	}
	flag.DefValue = flag.Value.String()
}

// flagUsage converts a sentence to the style of a flag's help.
func flagUsage(sentence string) string {
	return strings.ToLower(sentence[:1]) + strings.TrimSuffix(sentence[1:], ".")
}

// values returns the parameters that the flags set.
func (f *operationFlags) values() operation.Values {
	values := operation.Values{}
	for _, param := range f.operation.Parameters() {
		switch {
		case f.operation.Flags(param) == nil: // the parameter has no flag
		case len(param.Choices) > 0:
			for _, choice := range param.Choices {
				if f.flagSet.Lookup(choice.Value).Value.String() == "true" {
					values[param.Name] = choice.Value
				}
			}
		case param.AlwaysSent || f.flagSet.Changed(param.Flag()):
			values[param.Name] = f.flagSet.Lookup(param.Flag()).Value.String()
		}
	}
	return values
}

func isDryRun(values operation.Values) bool { return values[operation.ParamDryRun] == "true" }

// explicitParameters returns the names of the parameters that the user has set to a value other than the default.
func explicitParameters(cmd *cobra.Command, op operation.Operation, values operation.Values) (names []string) {
	isFlagSet := func(flag string) bool { return cmd.Flags().Changed(strings.TrimPrefix(flag, "--")) }
	for _, param := range op.Parameters() {
		value, sent := values[param.Name]
		differs := sent && value != param.Default
		if differs && (param.Name == operation.ParamDryRun || slices.ContainsFunc(op.Flags(param), isFlagSet)) {
			names = append(names, param.Name)
		}
	}
	return names
}
