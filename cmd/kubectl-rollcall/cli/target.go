package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
	"github.com/rollcall-dev/rollcall/steps/plan"
)

// target is what an operation acts on: the network, and the value of the command's argument.
type target struct {
	session *step.Session // its Common has the operation
	network *v1alpha1.ValidatorNetwork
	// parameter is the name of the parameter that the command's argument sets.
	parameter, value string
	planned          plan.Config     // the configuration of a plan that is made in this process
	what             string          // a description for messages, such as "scale-up to 5"
	run              runs.Run        // once it is submitted
	results          steplog.Results // of the run, or of the plan that was made in this process
}

// targetOf returns the target that a command's positional arguments specify.
func (o *options) targetOf(cmd *cobra.Command, op operation.Operation, args []string) (*target, error) {
	switch op.Command.Argument {
	case operation.ParamValidators:
		return o.countTarget(cmd, args[0])
	case operation.ParamNames:
		return o.namedTarget(cmd, op.Name, args)
	}
	t, err := o.namedTarget(cmd, op.Name, nil)
	if err != nil {
		return nil, err
	}
	t.parameter, t.value = op.Command.Argument, strings.Join(args, ",")
	if t.value != "" {
		t.what += " to " + t.value
	}
	return t, nil
}

// countTarget returns the scale-up or scale-down that leads to a validator count.
func (o *options) countTarget(cmd *cobra.Command, number string) (*target, error) {
	var wanted step.Validators
	if err := wanted.UnmarshalText([]byte(number)); err != nil {
		return nil, fault.New(fault.Config, "number of validators: %w", err)
	}
	s, n, err := o.read(cmd)
	if err != nil {
		return nil, err
	}
	s.Common.Wanted = wanted
	if err := network.CheckCount(n, int(wanted)); err != nil {
		return nil, err
	}
	units, err := workload.New(s.Clients, n).List(cmd.Context())
	if err != nil {
		return nil, err
	}
	s.Common.Operation = operation.ScaleUp
	if network.ScalesDown(n, units.Order, units.Set, int(wanted)) {
		s.Common.Operation = operation.ScaleDown
	}
	return &target{
		session: s, network: n, parameter: operation.ParamValidators, value: strconv.Itoa(int(wanted)),
		what: operation.Of(s.Common.Operation).Headline(int(wanted)),
	}, nil
}

// namedTarget returns an operation on the named validators.
func (o *options) namedTarget(cmd *cobra.Command, op step.Operation, names []string) (*target, error) {
	s, n, err := o.read(cmd)
	if err != nil {
		return nil, err
	}
	s.Common.Operation = op
	if err := s.Common.Names.UnmarshalText([]byte(strings.Join(names, ","))); err != nil {
		return nil, fault.New(fault.Config, "names: %w", err)
	}
	if err := s.Use(n); err != nil {
		return nil, err
	}
	if err := s.Choose(cmd.Context(), network.Facts{}); err != nil {
		return nil, err
	}
	all := strings.Join(s.Common.Names, ",")
	return &target{session: s, network: n, parameter: operation.ParamNames, value: all,
		what: strings.TrimSpace(fmt.Sprintf("%s %s", op, strings.ReplaceAll(all, ",", ", ")))}, nil
}
