package step

import (
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Take takes a census: a snapshot of the validators' pods and of their state on the chain. Until a plan has recorded
// status.members, it also checks every other listed name, and includes the validators that have a stake.
func (s *Session) Take(ctx context.Context, o census.Options) (*census.Census, error) {
	c, err := s.Taker.Take(ctx, o)
	if err != nil || c.Units.Order.HasMembers() {
		return c, err
	}
	var staked roster.Ordinals
	for _, ordinal := range c.Units.Order.Listed() {
		if c.Get(ordinal) != nil {
			continue
		}
		has, err := s.hasStake(ctx, c, ordinal)
		if err != nil {
			return nil, fmt.Errorf("compare %s with the chain: %w", c.Title(ordinal), err)
		}
		if has {
			staked = append(staked, ordinal)
		}
	}
	if len(staked) == 0 {
		return c, nil
	}
	o.Wanted = o.Wanted.And(staked)
	return s.Taker.Take(ctx, o)
}

// hasStake reports whether a validator outside the census has a stake. A name may be listed long
// before its Secret exists, so keys that are missing or unusable mean that it has none.
func (s *Session) hasStake(ctx context.Context, c *census.Census, ordinal int) (bool, error) {
	var id chain.Identity
	ks, err := s.Keys(ctx, []int{ordinal})
	if err == nil {
		id, err = s.Adapter.Identity(ks[ordinal])
	}
	if fault.Is(err, fault.Config) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(c.Others, func(m chain.Member) bool { return m.Address == id.Address }) {
		return true, nil
	}
	r, err := s.Adapter.Record(ctx, id)
	return !r.Foreign && r.Status.Eligible(), err
}

// followsPlan reports whether the network's members are those that this run's plan accepted. A
// step that is run without a plan before it may find other members.
func (s *Session) followsPlan(n *v1alpha1.ValidatorNetwork) bool {
	op := n.Status.LastOperation
	if operation.Of(s.Common.Operation).Restarts || op == nil || op.Run.UID != s.Common.RunUID || control.Disabled("members-by-name") {
		return false
	}
	count := int(op.Validators)
	if s.Common.Wanted > 0 {
		count = int(s.Common.Wanted)
	}
	leaves := func(name string) bool { return s.Common.retires() && slices.Contains(s.Common.Names, name) }
	return len(n.Status.Members) == count && !slices.ContainsFunc(n.Status.Members, leaves)
}

// chooseAccepted makes the session act on the names that the run's plan accepted, whatever has
// been edited since. A later run or reconcile handles the edit.
func (s *Session) chooseAccepted(ctx context.Context) (err error) {
	n := s.Network.DeepCopy()
	n.Spec.Retired = n.Status.Retired
	if err := s.Use(n); err != nil {
		return err
	}
	if s.Order, err = s.Workload.Order(ctx); err != nil {
		return err
	}
	s.Wanted = s.Order.Members()
	if len(s.Wanted) != len(n.Status.Members) {
		known := s.Order.Names(s.Wanted)
		gone := slices.DeleteFunc(slices.Clone(n.Status.Members), func(name string) bool { return slices.Contains(known, name) })
		return fault.New(fault.Refused, "the accepted plan includes %s, which spec.workload no longer describes", fault.Names(gone)).
			Hint("undo the edit of spec.workload, or %s", remedy.CommandAgain)
	}
	return nil
}
