package network

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Reinstate returns the spec edit that makes the named validators members again, and changes no other
// validator. For validators that are already members it returns the current values, so the command is
// idempotent. order must be the validator order as read from the network's workloads.
func Reinstate(n *v1alpha1.ValidatorNetwork, order roster.Order, names []string) (Request, error) {
	if _, err := order.Retiring(names); err != nil { // rejects unknown names
		return Request{}, err
	}
	if !order.HasMembers() {
		return Request{}, fault.New(fault.Refused, "cannot reinstate %s: ValidatorNetwork %s has no accepted members yet", strings.Join(names, ", "), n.Name).
			Hint("accept the current validators first with: %s", remedy.ScaleN())
	}
	wanted, err := order.First(int(Target(n, Facts{})))
	if err != nil {
		return Request{}, err
	}
	for _, name := range names {
		o, _ := order.Ordinal(name)
		if err := mayReinstate(n, order, o); err != nil {
			return Request{}, err
		}
		wanted = wanted.And(roster.Ordinals{o})
	}
	if limit := n.Spec.Safety.MaxValidators; len(wanted) > int(limit) {
		return Request{}, fault.New(fault.Config, "cannot reinstate %s: %d validators would exceed the maximum of %d", strings.Join(names, ", "), len(wanted), limit).
			Hint("raise spec.safety.maxValidators of ValidatorNetwork %s/%s", n.Namespace, n.Name)
	}
	order = order.Clearing(names)
	next, err := order.First(len(wanted))
	if err != nil {
		return Request{}, err
	}
	if others := order.Names(next.Without(wanted)); len(others) > 0 {
		return Request{}, fault.New(fault.Refused, "cannot reinstate %s: a higher count would add %s first", strings.Join(names, ", "), strings.Join(others, ", ")).
			Hint("add %s to spec.retired, or reinstate all with: %s", strings.Join(others, ", "), remedy.Reinstate(slices.Concat(others, names)...))
	}
	return Request{Wanted: int32(len(wanted)), Retired: order.RetiredNames()}, nil
}

// mayReinstate refuses a validator that a scale-up could not stake, according to the roster.
func mayReinstate(n *v1alpha1.ValidatorNetwork, order roster.Order, ordinal int) error {
	name := order.Name(ordinal)
	switch e := Entry(n, ordinal); {
	case order.Unlisted(ordinal):
		return fault.New(fault.Config, "cannot reinstate %s: it is not in spec.workload.names", name).Hint("add the name to spec.workload.names, then %s", remedy.CommandAgain)
	case e != nil && chain.Status(e.State) == chain.Moved:
		return fault.New(fault.Refused, "cannot reinstate %s: its key was handed over to another network", name).
			Hint("remove the name from spec.retired, then move the key back with: %s", remedy.Handover(name).With(operation.ParamSide, "in"))
	}
	return nil
}
