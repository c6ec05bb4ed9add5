package step

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Choose finds out which validators are wanted, by what is known beside the network's own
// object.
func (s *Session) Choose(ctx context.Context, f network.Facts) error {
	now, err := s.Workload.Order(ctx)
	if err != nil {
		return err
	}
	leaving, err := now.Retiring(s.Common.Names)
	if err != nil {
		return err
	}
	if s.Order = now; s.Common.retires() {
		s.Order = leaving
	}
	count, err := s.Common.number(s.Network, f, func(wanted int) (leaving int) {
		before, _ := now.First(wanted) // too few names are told of below
		for _, o := range before {
			if s.Order.IsRetired(o) {
				leaving++
			}
		}
		return leaving
	})
	if err != nil {
		return err
	}
	s.Wanted, err = s.Order.First(count)
	if err != nil || s.Common.Operation != Handover || s.Common.Side != In {
		return err
	}
	return s.arrive(count)
}

// retires reports whether the run retires the validators that it names.
func (c Common) retires() bool { return operation.Of(c.Operation).Retires }

// arrive has the network want the validator, too, whose key comes from another one.
func (s *Session) arrive(count int) (err error) {
	for _, name := range s.Common.Names {
		o, _ := s.Order.Ordinal(name)
		if s.Wanted.Has(o) {
			continue
		}
		c := s.Common
		c.Wanted = Validators(count + 1)
		if _, err = c.Number(s.Network, network.Facts{}); err != nil {
			return err
		}
		before := s.Wanted
		if s.Wanted, err = s.Order.First(count + 1); err != nil {
			return err
		}
		if !s.Wanted.Has(o) {
			return fault.New(fault.Config, "%s can't be the next one here: %s is", name, fault.Several(s.Order.Names(s.Wanted.Without(before)))).Hint("name that one")
		}
	}
	return nil
}

// Number returns how many validators a run is to bring the network to: its parameter or,
// when that is not given, the network's recorded wish at its beginning, by what else is
// known. It is checked against the network's limits.
func (c Common) Number(n *v1alpha1.ValidatorNetwork, f network.Facts) (int, error) {
	return c.number(n, f, func(int) int { return 0 })
}

// number is Number for a run that removes validators: leaving tells how many of so many.
func (c Common) number(n *v1alpha1.ValidatorNetwork, f network.Facts, leaving func(wanted int) int) (int, error) {
	w := int32(c.Wanted)
	if w == 0 {
		w = network.WishFor(n, f).Wanted
		if c.Operation == Remove {
			w -= int32(leaving(int(w)))
		}
		// What this run began, it ends, also in another pod of the same Job: the wish may
		// have changed since, or was taken back when the first pod failed.
		if op := n.Status.LastOperation; op != nil && op.Run.UID == c.RunUID && op.Phase != v1alpha1.OperationSucceeded {
			w = op.Validators
		}
	}
	switch s := n.Spec.Safety; {
	case w == 0:
		return 0, fault.New(fault.Config, "how many validators? Nobody has said it for ValidatorNetwork %s/%s yet", n.Namespace, n.Name).
			Hint("kubectl -n %s scale vnet/%s --replicas=N", n.Namespace, n.Name)
	case w > s.MaxValidators:
		return 0, fault.New(fault.Config, "%d validators are above the limit of %d", w, s.MaxValidators).
			Hint("ask for fewer, or raise spec.safety.maxValidators of ValidatorNetwork %s/%s", n.Namespace, n.Name)
	case w < s.MinValidators:
		return 0, fault.New(fault.Config, "%d validators are below the safety minimum of %d", w, s.MinValidators).
			Hint("ask for at least %d, or lower spec.safety.minValidators of ValidatorNetwork %s/%s", s.MinValidators, n.Namespace, n.Name)
	}
	return int(w), nil
}
