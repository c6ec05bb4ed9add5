package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
	"github.com/rollcall-dev/rollcall/steps/plan"
)

// target is what an operation acts on: the network, and the value of the command's positional argument.
type target struct {
	session *step.Session // session.Common.Operation is the operation to run
	network *v1alpha1.ValidatorNetwork
	// argumentName is the operation's parameter that the positional argument sets, such as "validators" for "scale 5". argumentValue is the
	// value of that parameter.
	argumentName, argumentValue string
	planConfig                  plan.Config         // the configuration of a plan that is made in this process
	description                 string              // a description for messages, such as "scale-up to 5"
	run                         runs.Run            // the Workflow or Job, once it is submitted
	record                      *v1alpha1.Operation // the run's entry of the history, once the run has ended
	results                     steplog.Results     // the results of the run, or of the plan that was computed in this process
}

// targetFromArgs returns the target that a command's positional arguments specify.
func (o *globalOptions) targetFromArgs(cmd *cobra.Command, op operation.Operation, args []string) (*target, error) {
	switch op.Command.Argument {
	case operation.ParamValidators:
		return o.targetForCount(cmd, args[0])
	case operation.ParamNames:
		return o.targetForNames(cmd, op.Name, args)
	}
	t, err := o.targetForNames(cmd, op.Name, nil)
	if err != nil {
		return nil, err
	}
	t.argumentName, t.argumentValue = op.Command.Argument, strings.Join(args, ",")
	if t.argumentValue != "" {
		t.description += " to " + t.argumentValue
	}
	return t, nil
}

// targetForCount returns the target for scaling to the given number of validators.
func (o *globalOptions) targetForCount(cmd *cobra.Command, number string) (*target, error) {
	var desired step.ValidatorCount
	if err := desired.UnmarshalText([]byte(number)); err != nil {
		return nil, fault.New(fault.Config, "number of validators: %w", err)
	}
	session, validatorNetwork, err := o.loadNetwork(cmd)
	if err != nil {
		return nil, err
	}
	session.Common.Wanted = desired
	if err := network.CheckCount(validatorNetwork, int(desired)); err != nil {
		return nil, err
	}
	session.Common.Operation = operation.Scale
	return &target{
		session: session, network: validatorNetwork, argumentName: operation.ParamValidators, argumentValue: strconv.Itoa(int(desired)),
		description: operation.Get(session.Common.Operation).Headline(int(desired)),
	}, nil
}

// targetForNames returns the target for an operation on the named validators.
func (o *globalOptions) targetForNames(cmd *cobra.Command, op step.Operation, names []string) (*target, error) {
	session, validatorNetwork, err := o.loadNetwork(cmd)
	if err != nil {
		return nil, err
	}
	session.Common.Operation = op
	if err := session.Common.Names.UnmarshalText([]byte(strings.Join(names, ","))); err != nil {
		return nil, fault.New(fault.Config, "names: %w", err)
	}
	if err := session.UseNetwork(validatorNetwork); err != nil {
		return nil, err
	}
	if err := session.SelectValidators(cmd.Context(), network.CountInputs{}); err != nil {
		return nil, err
	}
	nameList := strings.Join(session.Common.Names, ",")
	return &target{session: session, network: validatorNetwork, argumentName: operation.ParamNames, argumentValue: nameList,
		description: strings.TrimSpace(fmt.Sprintf("%s %s", op, strings.ReplaceAll(nameList, ",", ", ")))}, nil
}
