package step

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file determines which validators a run acts on. Validators have a fixed order, and a desired count of N selects
// the first N that are not retired (removed by name).

// SelectValidators determines the validators that the network should have after this run, and sets s.Layout and
// s.DesiredValidators.
func (s *Session) SelectValidators(ctx context.Context, inputs network.CountInputs) error {
	current, err := s.Workload.Layout(ctx)
	if err != nil {
		return err
	}
	validatorNames := s.Common.Names
	if operation.Get(s.Common.Operation).Restarts { // the names may include nodes that are not validators, such as sentries
		validatorNames = slices.DeleteFunc(slices.Clone(validatorNames), func(name string) bool { return current.RequireNotAuxiliary(name) != nil })
	}
	// WithRetired also rejects unknown names, so it is called even if the run retires no validator.
	afterRetiring, err := current.WithRetired(validatorNames)
	if err != nil {
		return err
	}
	s.Layout = current
	if s.Common.retires() {
		s.Layout = afterRetiring
	}
	count := s.desiredCount(inputs, current)
	if err := network.CheckCount(s.Network, count); err != nil {
		return err
	}
	// ValidatorsForCount returns an error, together with the validators that it has found, if the spec lists fewer
	// validators than the desired count. An operation that only restarts running nodes, such as an upgrade, needs no
	// additional validators, so it ignores that error.
	s.DesiredValidators, err = s.Layout.ValidatorsForCount(count)
	if err == nil || operation.Get(s.Common.Operation).Restarts && len(s.DesiredValidators) > 0 {
		err = s.checkRestartsAllowed()
	}
	if err != nil || !s.Common.Arrives() {
		return err
	}
	return s.addArrivingValidator(count)
}

// DesiredNodes returns the chain nodes of the desired validators, including any redundant nodes.
func (s *Session) DesiredNodes() roster.Ordinals { return s.Layout.NodesOf(s.DesiredValidators) }

// Arrives reports whether the run moves a validator's key into this ValidatorNetwork from another ValidatorNetwork on
// the same chain.
func (c Common) Arrives() bool {
	return c.Side == SideIn && operation.Get(c.Operation).HasParameter(operation.ParamSide)
}

// retires reports whether the run retires the validators that it names.
func (c Common) retires() bool { return operation.Get(c.Operation).Retires }

// addArrivingValidator adds to DesiredValidators the validator whose key moves in from another ValidatorNetwork. The
// move raises the count by one, and a higher count adds validators in the fixed order. So the arriving validator must
// be the next in that order.
func (s *Session) addArrivingValidator(count int) (err error) {
	for _, name := range s.Common.Names {
		ordinal, _ := s.Layout.Ordinal(name)
		if s.DesiredValidators.Has(ordinal) {
			continue
		}
		if err := network.CheckCount(s.Network, count+1); err != nil {
			return err
		}
		before := s.DesiredValidators
		if s.DesiredValidators, err = s.Layout.ValidatorsForCount(count + 1); err != nil {
			return err
		}
		if !s.DesiredValidators.Has(ordinal) {
			return fault.New(fault.Config, "%s is not the next candidate in this network: %s is",
				name, fault.JoinNames(s.Layout.Names(s.DesiredValidators.Without(before)))).
				WithAdvice("%s", s.adviceForLaterCandidate(ordinal, count))
		}
	}
	return nil
}

// adviceForLaterCandidate returns the advice for an arriving validator that is not next in the fixed order. (A
// candidate is a validator that the spec lists, but that the count does not select yet.)
//
// The simple fix is to name the next candidate instead, but that is not always possible. Moving a key in takes two runs
// in this network, and the first run settles the name. If the count is lowered before the second run, other candidates
// come first again. The advice therefore also offers to stake those candidates.
func (s *Session) adviceForLaterCandidate(ordinal, count int) remedy.Advice {
	const nameNextCandidate = "name the next candidate instead"
	for higherCount := count + 1; network.CheckCount(s.Network, higherCount+1) == nil; higherCount++ {
		validators, err := s.Layout.ValidatorsForCount(higherCount + 1)
		if err == nil && validators.Has(ordinal) {
			return remedy.New("%s, or stake the candidates before %s with %s, and %s",
				nameNextCandidate, s.Layout.Name(ordinal), remedy.Scale(higherCount), remedy.RunCommandAgain)
		}
	}
	return remedy.Text(nameNextCandidate)
}

// desiredCount returns the run's validator count: its parameter, or else the network's desired count when the run
// began. An operation that removes validators by name subtracts them from that count. beforeRetiring is the layout in
// which this run has not retired any validator yet.
func (s *Session) desiredCount(inputs network.CountInputs, beforeRetiring roster.Layout) int {
	if s.Common.Wanted > 0 {
		return int(s.Common.Wanted)
	}
	if count, begun := network.CountOfUnfinishedRun(s.Network, s.Common.RunUID); begun {
		return count
	}
	count := int(network.ResolveDesiredCount(s.Network, inputs).Count)
	if operation.Get(s.Common.Operation).Removes() {
		members, _ := beforeRetiring.ValidatorsForCount(count) // SelectValidators reports the error, if the network lists too few validators
		for _, ordinal := range members {
			if s.Layout.IsRetired(ordinal) {
				count--
			}
		}
	}
	return count
}
