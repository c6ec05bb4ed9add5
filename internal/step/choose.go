package step

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Choose determines the validators that the network should have after this run, and sets Order and Wanted.
func (s *Session) Choose(ctx context.Context, f network.Facts) error {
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
	count := s.count(f, current)
	if err := network.CheckCount(s.Network, count); err != nil {
		return err
	}
	// Too few candidates for the desired count must not block the repair or the upgrade of the running nodes.
	s.Wanted, err = s.Order.First(count)
	if err == nil || operation.Of(s.Common.Operation).Restarts && len(s.Wanted) > 0 {
		err = s.refuseRestarts()
	}
	if err != nil || !s.Common.Arrives() {
		return err
	}
	return s.arrive(count)
}

// WantedNodes returns the desired validators, with any additional nodes that sign for them.
func (s *Session) WantedNodes() roster.Ordinals { return s.Order.NodesOf(s.Wanted) }

// Arrives reports whether the run is the destination of a move between networks.
func (c Common) Arrives() bool {
	return c.Side == In && operation.Of(c.Operation).Accepts(operation.ParamSide)
}

// retires reports whether the run retires the validators that it names.
func (c Common) retires() bool { return operation.Of(c.Operation).Retires }

// arrive adds to Wanted the validator whose key moves in from another network. It must be the next candidate.
func (s *Session) arrive(count int) (err error) {
	for _, name := range s.Common.Names {
		o, _ := s.Order.Ordinal(name)
		if s.Wanted.Has(o) {
			continue
		}
		if err := network.CheckCount(s.Network, count+1); err != nil {
			return err
		}
		before := s.Wanted
		if s.Wanted, err = s.Order.First(count + 1); err != nil {
			return err
		}
		if !s.Wanted.Has(o) {
			return fault.New(fault.Config, "%s is not the next candidate in this network: %s is",
				name, fault.Names(s.Order.Names(s.Wanted.Without(before)))).
				Hint("name the next candidate instead")
		}
	}
	return nil
}

// count returns the run's validator count: its parameter, or else the network's desired count when
// the run began. before is the order in which the run has not retired any validator yet.
func (s *Session) count(f network.Facts, before roster.Order) int {
	if s.Common.Wanted > 0 {
		return int(s.Common.Wanted)
	}
	if count, begun := network.BegunCount(s.Network, s.Common.RunUID); begun {
		return count
	}
	count := int(network.DesiredFor(s.Network, f).Wanted)
	if operation.Of(s.Common.Operation).Removes() {
		members, _ := before.First(count) // Choose reports too few names
		for _, o := range members {
			if s.Order.IsRetired(o) {
				count--
			}
		}
	}
	return count
}
