package step

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file determines which validators a run acts on. Validators have a fixed order, and a desired count of N selects
// the first N that are not retired (removed by name). An ordinal is a validator's index in that order.

// SelectValidators determines the validators that the network should have after this run, and sets Order and
// DesiredValidators.
func (s *Session) Choose(ctx context.Context, inputs network.Facts) error {
	current, err := s.Workload.Order(ctx)
	if err != nil {
		return err
	}
	validators := s.Common.Names
	if operation.Of(s.Common.Operation).Restarts { // the names may include nodes that are not validators, such as sentries
		validators = slices.DeleteFunc(slices.Clone(validators), func(name string) bool { return current.RefuseFurther(name) != nil })
	}
	afterRetiring, err := current.Retiring(validators)
	if err != nil {
		return err
	}
	s.Order = current
	if s.Common.retires() {
		s.Order = afterRetiring
	}
	count := s.count(inputs, current)
	if err := network.CheckCount(s.Network, count); err != nil {
		return err
	}
	// The selection fails if the network lists fewer validators than the desired count. That must not block a restart
	// or an upgrade of the running nodes.
	s.Wanted, err = s.Order.First(count)
	if err == nil || operation.Of(s.Common.Operation).Restarts && len(s.Wanted) > 0 {
		err = s.refuseRestarts()
	}
	if err != nil || !s.Common.Arrives() {
		return err
	}
	return s.arrive(count)
}

// DesiredNodes returns the chain nodes of the desired validators, including any redundant nodes.
func (s *Session) WantedNodes() roster.Ordinals { return s.Order.NodesOf(s.Wanted) }

// Arrives reports whether the run moves a validator's key into this network from another network.
func (c Common) Arrives() bool {
	return c.Side == In && operation.Of(c.Operation).Accepts(operation.ParamSide)
}

// retires reports whether the run retires the validators that it names.
func (c Common) retires() bool { return operation.Of(c.Operation).Retires }

// addArrivingValidator adds to DesiredValidators the validator whose key moves in from another network. That validator
// must be the one that a count higher by one would add.
func (s *Session) arrive(count int) (err error) {
	for _, name := range s.Common.Names {
		ordinal, _ := s.Order.Ordinal(name)
		if s.Wanted.Has(ordinal) {
			continue
		}
		if err := network.CheckCount(s.Network, count+1); err != nil {
			return err
		}
		before := s.Wanted
		if s.Wanted, err = s.Order.First(count + 1); err != nil {
			return err
		}
		if !s.Wanted.Has(ordinal) {
			return fault.New(fault.Config, "%s is not the next candidate in this network: %s is",
				name, fault.Names(s.Order.Names(s.Wanted.Without(before)))).
				Hint("name the next candidate instead")
		}
	}
	return nil
}

// desiredCount returns the run's validator count: its parameter, or else the network's desired count when the run
// began. beforeRetiring is the order before this run has retired any validator.
func (s *Session) count(inputs network.Facts, beforeRetiring roster.Order) int {
	if s.Common.Wanted > 0 {
		return int(s.Common.Wanted)
	}
	if count, begun := network.BegunCount(s.Network, s.Common.RunUID); begun {
		return count
	}
	count := int(network.DesiredFor(s.Network, inputs).Wanted)
	if operation.Of(s.Common.Operation).Removes() {
		members, _ := beforeRetiring.First(count) // SelectValidators reports the error, if the network lists too few validators
		for _, ordinal := range members {
			if s.Order.IsRetired(ordinal) {
				count--
			}
		}
	}
	return count
}
