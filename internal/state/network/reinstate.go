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

// A retired validator was removed by name, and spec.retired keeps it out whatever the desired count is. This file
// computes the edit that brings such a validator back.

// ReinstateEdit returns the spec edit that makes the named validators staked members of the network again, and changes
// no other validator. For validators that are already members it returns the current values, so the command is
// idempotent. order maps names to ordinals (indexes), and must have been read from the network's workloads.
func Reinstate(n *v1alpha1.ValidatorNetwork, order roster.Order, names []string) (Request, error) {
	if _, err := order.Retiring(names); err != nil { // rejects unknown names
		return Request{}, err
	}
	if !order.HasMembers() {
		return Request{}, fault.New(fault.Refused, "cannot reinstate %s: ValidatorNetwork %s has no accepted members yet",
			strings.Join(names, ", "), n.Name).
			Hint("accept the current validators first with: %s", remedy.ScaleN())
	}
	desired, err := order.First(int(Target(n, Facts{})))
	if err != nil {
		return Request{}, err
	}
	for _, name := range names {
		ordinal, _ := order.Ordinal(name)
		if err := mayReinstate(n, order, ordinal); err != nil {
			return Request{}, err
		}
		desired = desired.And(roster.Ordinals{ordinal})
	}
	if limit := n.Spec.Safety.MaxValidators; len(desired) > int(limit) {
		return Request{}, fault.New(fault.Config, "cannot reinstate %s: %d validators would exceed the maximum of %d",
			strings.Join(names, ", "), len(desired), limit).
			Hint("raise spec.safety.maxValidators of ValidatorNetwork %s/%s", n.Namespace, n.Name)
	}
	order = order.Clearing(names)
	selected, err := order.First(len(desired))
	if err != nil {
		return Request{}, err
	}
	if unintended := order.Names(selected.Without(desired)); len(unintended) > 0 {
		return Request{}, fault.New(fault.Refused, "cannot reinstate %s: a higher count would add %s first",
			strings.Join(names, ", "), strings.Join(unintended, ", ")).
			Hint("add %s to spec.retired, or reinstate all with: %s", strings.Join(unintended, ", "), remedy.Reinstate(slices.Concat(unintended, names)...))
	}
	return Request{Wanted: int32(len(desired)), Retired: order.RetiredNames()}, nil
}

// checkReinstatable returns an error if a scale-up could not stake the validator, according to the spec and
// status.roster.
func mayReinstate(n *v1alpha1.ValidatorNetwork, order roster.Order, ordinal int) error {
	name := order.Name(ordinal)
	switch entry := Entry(n, ordinal); {
	case order.Unlisted(ordinal):
		return fault.New(fault.Config, "cannot reinstate %s: it is not in spec.workload.names", name).
			Hint("add the name to spec.workload.names, then %s", remedy.CommandAgain)
	case entry != nil && chain.Status(entry.State) == chain.Moved:
		return fault.New(fault.Refused, "cannot reinstate %s: its key was handed over to another network", name).
			Hint("remove the name from spec.retired, then move the key back with: %s", remedy.Handover(name).With(operation.ParamSide, "in"))
	}
	return nil
}
