package step

import (
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// The members of a network are the validators that should be staked. The planning step of a run records them by name in
// status.members. This file makes the later steps act on exactly those validators.

// TakeCensus takes a census: a snapshot of the validators' pods and of their state on the chain. As long as
// status.members is empty, it is not known which validators belong to the network. The census then also includes every
// other validator in the spec that has a stake.
func (s *Session) TakeCensus(ctx context.Context, options census.Options) (*census.Census, error) {
	observed, err := s.Collector.TakeCensus(ctx, options)
	if err != nil || observed.NodeStates.Layout.HasMembers() {
		return observed, err
	}
	var staked roster.Ordinals
	for _, ordinal := range observed.NodeStates.Layout.ListedValidators() {
		if observed.Get(ordinal) != nil {
			continue
		}
		isStaked, err := s.hasStake(ctx, observed, ordinal)
		if err != nil {
			return nil, fmt.Errorf("compare %s with the chain: %w", observed.DisplayName(ordinal), err)
		}
		if isStaked {
			staked = append(staked, ordinal)
		}
	}
	if len(staked) == 0 {
		return observed, nil
	}
	options.DesiredValidators = options.DesiredValidators.Union(staked)
	return s.Collector.TakeCensus(ctx, options)
}

// hasStake reports whether a validator that the census does not include has a stake. A validator can be listed in the
// spec long before its Secret exists, so a validator with missing or unusable keys counts as not staked.
func (s *Session) hasStake(ctx context.Context, observed *census.Census, ordinal int) (bool, error) {
	var identity chain.Identity
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err == nil {
		identity, err = s.Adapter.Identity(keysByOrdinal[ordinal])
	}
	if fault.HasCode(err, fault.Config) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(observed.UnmanagedValidators, func(m chain.SetMember) bool { return m.Address == identity.Address }) {
		return true, nil
	}
	onChain, err := s.Adapter.Record(ctx, identity)
	return !onChain.Foreign && onChain.Status.IsEligible(), err
}

// followsPlan reports whether status.members was recorded by the plan of this run. It is false, for example, for a step
// that a user has started without a planning step.
func (s *Session) followsPlan(n *v1alpha1.ValidatorNetwork) bool {
	op := n.Status.LastOperation
	// Tests can make this method return false by disabling the safety check "members-by-name". They use that to show
	// that, without the check, an edit of the spec changes which validators a run acts on.
	if operation.Get(s.Common.Operation).Restarts || op == nil || op.Run.UID != s.Common.RunUID || guardswitch.DisabledByTest("members-by-name") {
		return false
	}
	count := int(op.Validators)
	if s.Common.Wanted > 0 {
		count = int(s.Common.Wanted)
	}
	// status.members is from an earlier run if it has the wrong size, or still lists a validator that this run removes.
	isRetiredByRun := func(name string) bool { return s.Common.retires() && slices.Contains(s.Common.Names, name) }
	return len(n.Status.Members) == count && !slices.ContainsFunc(n.Status.Members, isRetiredByRun)
}

// selectAcceptedMembers makes the session act on the validators that the run's plan accepted, even if the spec has been
// edited since. A later run or reconciliation handles the edit.
func (s *Session) selectAcceptedMembers(ctx context.Context) (err error) {
	n := s.Network.DeepCopy()
	n.Spec.Retired = n.Status.Retired
	if err := s.UseNetwork(n); err != nil {
		return err
	}
	if s.Layout, err = s.Workload.Layout(ctx); err != nil {
		return err
	}
	s.DesiredValidators = s.Layout.Members()
	if len(s.DesiredValidators) != len(n.Status.Members) {
		known := s.Layout.Names(s.DesiredValidators)
		unknownNames := slices.DeleteFunc(slices.Clone(n.Status.Members), func(name string) bool { return slices.Contains(known, name) })
		return fault.New(fault.Refused, "the accepted plan includes %s, which spec.workload no longer describes", fault.JoinNames(unknownNames)).
			WithAdvice("undo the edit of spec.workload, or %s", remedy.RunCommandAgain)
	}
	return nil
}
