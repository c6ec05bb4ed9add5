package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/plan"
)

// aim is what an operation is to bring a network to.
type aim struct {
	session *step.Session // its Common has the operation
	network *v1alpha1.ValidatorNetwork
	// parameter and value are the workflow's.
	parameter, value string
	planned          plan.Config // what else its plan depends on, for a look without a workflow
	what             string      // in words
}

// aim at a number of validators.
func (o *options) aim(cmd *cobra.Command, number string) (*aim, error) {
	var wanted step.Validators
	if err := wanted.UnmarshalText([]byte(number)); err != nil {
		return nil, fault.New(fault.Config, "number of validators: %w", err)
	}
	s, n, err := o.read(cmd)
	if err != nil {
		return nil, err
	}
	s.Common.Wanted = wanted
	if _, err := s.Common.Number(n, network.Facts{}); err != nil {
		return nil, err
	}
	units, err := workload.New(s.Clients, n).List(cmd.Context())
	if err != nil {
		return nil, err
	}
	s.Common.Operation = step.ScaleUp
	if network.ScalesDown(n, units.Order, units.Set, int(wanted)) {
		s.Common.Operation = step.ScaleDown
	}
	return &aim{
		session: s, network: n, parameter: "validators", value: strconv.Itoa(int(wanted)),
		what: fmt.Sprintf("%s to %d", s.Common.Operation, wanted),
	}, nil
}

// aimAt particular validators.
func (o *options) aimAt(cmd *cobra.Command, op step.Operation, names []string) (*aim, error) {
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
	return &aim{session: s, network: n, parameter: "names", value: all, what: strings.TrimSpace(fmt.Sprintf("%s %s", op, strings.ReplaceAll(all, ",", ", ")))}, nil
}
