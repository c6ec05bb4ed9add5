package network

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A retired validator is a validator that a user has removed by name. It is listed in spec.retired, which keeps it out
// of the network regardless of the desired validator count. This file computes the edit that brings such a validator
// back.

// ReinstateEdit returns the spec edit that makes the named validators staked members of the network again, and changes
// no other validator. For validators that are already members it returns the current values, so the command is
// idempotent. layout maps names to ordinals (indexes), and must come from the network's workloads, and not only from
// its spec.
func ReinstateEdit(n *v1alpha1.ValidatorNetwork, layout roster.Layout, names []string) (MembershipEdit, error) {
	if _, err := layout.WithRetired(names); err != nil { // rejects unknown names
		return MembershipEdit{}, err
	}
	if !layout.HasMembers() {
		return MembershipEdit{}, fault.New(fault.Refused, "cannot reinstate %s: ValidatorNetwork %s has no accepted members yet",
			strings.Join(names, ", "), n.Name).
			WithAdvice("accept the current validators first with: %s", remedy.ScaleN())
	}
	desired, err := layout.ValidatorsForCount(int(TargetCount(n, CountInputs{})))
	if err != nil {
		return MembershipEdit{}, err
	}
	if err := checkNoOtherUnstaked(n, layout, desired, names); err != nil {
		return MembershipEdit{}, err
	}
	for _, name := range names {
		ordinal, _ := layout.Ordinal(name)
		if err := checkReinstatable(n, layout, ordinal); err != nil {
			return MembershipEdit{}, err
		}
		desired = desired.Union(roster.Ordinals{ordinal})
	}
	if limit := n.Spec.Safety.MaxValidators; len(desired) > int(limit) {
		return MembershipEdit{}, fault.New(fault.Config, "cannot reinstate %s: %d validators would exceed the maximum of %d",
			strings.Join(names, ", "), len(desired), limit).
			WithAdvice("raise spec.safety.maxValidators of ValidatorNetwork %s/%s", n.Namespace, n.Name)
	}
	// The spec holds only a count, which selects the first validators that are not retired. Check that the new count
	// selects exactly the desired validators.
	layout = layout.WithRetirementCleared(names)
	selected, err := layout.ValidatorsForCount(len(desired))
	if err != nil {
		return MembershipEdit{}, err
	}
	if unintended := layout.Names(selected.Without(desired)); len(unintended) > 0 {
		return MembershipEdit{}, fault.New(fault.Refused, "cannot reinstate %s: a higher count would add %s first",
			strings.Join(names, ", "), strings.Join(unintended, ", ")).
			WithAdvice("add %s to spec.retired, or reinstate all with: %s",
				strings.Join(unintended, ", "), remedy.Reinstate(slices.Concat(unintended, names)...))
	}
	return MembershipEdit{Wanted: int32(len(desired)), Retired: layout.ListedRetiredNames()}, nil
}

// checkNoOtherUnstaked returns an error if a member that is not among names was unstaked outside Rollcall. The scale-up
// that follows the edit would stake that member too.
func checkNoOtherUnstaked(n *v1alpha1.ValidatorNetwork, layout roster.Layout, members roster.Ordinals, names []string) error {
	for _, entry := range n.Status.Roster {
		ordinal, status := int(entry.Ordinal), chain.Status(entry.State)
		isOtherMember := members.Has(ordinal) && !slices.Contains(names, layout.Name(ordinal))
		if isOtherMember && !status.IsStaked() && census.IsChangedManually(n, layout, ordinal, chain.StakingRecord{Status: status}) {
			return fault.New(fault.Refused, "cannot reinstate %s", strings.Join(names, ", ")).
				Because("%s was unstaked outside Rollcall", layout.Name(ordinal)).
				WithAdvice("to keep that, run %s first; to undo it, run %s", remedy.Remove(layout.Name(ordinal)),
					remedy.Reinstate(append(slices.Clone(names), layout.Name(ordinal))...))
		}
	}
	return nil
}

// checkReinstatable returns an error if a scale-up could not stake the validator, according to the spec and
// status.roster.
func checkReinstatable(n *v1alpha1.ValidatorNetwork, layout roster.Layout, ordinal int) error {
	name := layout.Name(ordinal)
	switch entry := RosterEntryOf(n, ordinal); {
	case layout.IsUnlisted(ordinal):
		return fault.New(fault.Config, "cannot reinstate %s: it is not in spec.workload.names", name).
			WithAdvice("add the name to spec.workload.names, then %s", remedy.RunCommandAgain)
	case entry != nil && chain.Status(entry.State) == chain.Moved:
		return fault.New(fault.Refused, "cannot reinstate %s: its key was handed over to another network", name).
			WithAdvice("remove the name from spec.retired, then move the key back with: %s", remedy.Handover(name).WithParameter(operation.ParamSide, "in"))
	}
	return nil
}
