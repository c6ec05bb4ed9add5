package network

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file records which validators the network should have. The members are the validators that should be staked. A
// retired validator was removed by name, and stays out whatever the desired count is.

// Membership lists by name the validators that should be staked (the members), and those that are retired.
type Membership struct {
	Members []string
	Retired []string
	// Changing are the validators that must be staked or unstaked to reach this membership.
	Changing roster.Ordinals
}

// RequestChanges records that a plan stakes or unstakes the validators. Without that record, a stake that differs from
// status.members counts as a manual change.
func RequestChanges(n *v1alpha1.ValidatorNetwork, validators roster.Ordinals) {
	for _, ordinal := range validators {
		EnsureRosterEntry(n, ordinal).ChangeRequested = true
	}
}

// MembershipOf returns the membership in which the given validators are the members.
func MembershipOf(layout roster.Layout, members roster.Ordinals) Membership {
	return Membership{Members: layout.Names(members), Retired: layout.ListedRetiredNames()}
}

// inferMembers gives status.members as many names as status.wanted, if that needs no plan. That is so in three cases:
//   - roster.Members has derived the members from the roster.
//   - There are no members yet, and the staked validators are exactly those with the lowest ordinals.
//   - A user has changed the count to match the stakes on the chain.
func inferMembers(n *v1alpha1.ValidatorNetwork) (changed bool) {
	if len(n.Status.Members) == int(n.Status.Wanted) || n.Status.Wanted == 0 {
		return false
	}
	members := roster.Members(n)
	switch {
	case len(members) == 0:
		members = leadingStakedNames(n)
	case len(n.Status.Members) > 0:
		members = desiredNamesIfStaked(n)
	}
	if len(members) != int(n.Status.Wanted) {
		return false
	}
	n.Status.Members = members
	return true
}

// desiredNamesIfStaked returns the names of the validators for status.wanted. It returns nil unless status.roster shows a
// stake for exactly these validators, and no unfinished change.
func desiredNamesIfStaked(n *v1alpha1.ValidatorNetwork) []string {
	layout := roster.LayoutOf(n)
	desired, _ := layout.ValidatorsForCount(int(n.Status.Wanted)) // the caller rejects too few validators
	var staked roster.Ordinals
	for _, entry := range n.Status.Roster {
		if entry.ChangeRequested {
			return nil
		}
		if chain.Status(entry.State).IsEligible() {
			staked = append(staked, int(entry.Ordinal))
		}
	}
	if !slices.Equal(staked, desired) {
		return nil
	}
	return layout.Names(desired)
}

// leadingStakedNames returns the names of the staked validators in status.roster. It returns nil if there is a gap: a
// validator with a lower ordinal that has no stake and is not retired.
func leadingStakedNames(n *v1alpha1.ValidatorNetwork) (names []string) {
	layout := roster.LayoutOf(n)
	var staked, unstaked roster.Ordinals
	for _, entry := range n.Status.Roster {
		switch chain.Status(entry.State) {
		case chain.Bonded, chain.Waiting, chain.Jailed, chain.Moved:
			staked = append(staked, int(entry.Ordinal))
		default:
			unstaked = append(unstaked, int(entry.Ordinal))
		}
	}
	staked = slices.DeleteFunc(staked, layout.IsRetired)
	unstaked = slices.DeleteFunc(unstaked.Union(layout.ListedValidators().Without(staked)), layout.IsRetired)
	if len(staked) == 0 || len(unstaked.LowerThan(staked[len(staked)-1])) > 0 {
		return nil
	}
	return layout.Names(staked)
}

// MembershipEdit is a user's edit of the desired count and the retired validators.
type MembershipEdit struct {
	Wanted  int32    `json:"wanted"`
	Retired []string `json:"retired"`
}

// Apply makes the edit in n, in memory only. It writes nothing to the cluster.
func (r MembershipEdit) Apply(n *v1alpha1.ValidatorNetwork) {
	// The list must not be nil, because an absent spec.retired falls back to status.retired.
	n.Spec.Wanted, n.Spec.Retired = r.Wanted, append([]string{}, r.Retired...)
	// Without field managers, the count is treated as a user's request, whichever tool wrote the field before.
	n.ManagedFields = nil
}

// EditMembership writes a user's edit into the spec in one write, without the lock. decide computes the edit from the
// current network, and is called again after a conflict. If the network spans several Kubernetes clusters, the edit is
// written to a majority of them.
func (s *Store) EditMembership(ctx context.Context, decide func(*v1alpha1.ValidatorNetwork) (MembershipEdit, error)) error {
	return s.retryConflicts(ctx, func(ctx context.Context) error {
		current, err := s.read(ctx)
		if err != nil {
			return err
		}
		requested, err := decide(current.network)
		if err != nil {
			return err
		}
		retired := []any{} // null would delete the list
		for _, name := range requested.Retired {
			retired = append(retired, name)
		}
		edit := document{"spec": document{"wanted": int64(requested.Wanted), "retired": retired}}
		if !current.isReplicated() {
			return s.patch(ctx, &current.replicas[0], edit)
		}
		edit["status"] = nil // the status does not reflect the edit yet, so leave it unchanged
		_, err = s.replicate(ctx, current, applyMergePatch(current.document, edit))
		return err
	})
}

// FreezeOrdinals saves the ordinals that the validators have in n. Later updates through this store see status.roster
// with those ordinals.
//
// A step of an operation identifies validators by their index in spec.workload.names. Suppose that the step reads the
// list [a, b], and a user then changes it to [b, a]. The step still means a by ordinal 0, so without FreezeOrdinals it
// would write the state of a into the entry of b. The lists spec.workload.nodes and spec.workload.followers are saved
// for the same reason.
func (s *Store) FreezeOrdinals(n *v1alpha1.ValidatorNetwork) {
	workloadSpec := n.Spec.Workload
	snapshot := ordinalSnapshot{
		specNames: slices.Clone(workloadSpec.Names), nodes: slices.Clone(workloadSpec.Nodes), followers: slices.Clone(workloadSpec.Followers),
	}
	for _, entry := range n.Status.Roster {
		if len(snapshot.specNames) > 0 && int(entry.Ordinal) >= len(snapshot.specNames) {
			snapshot.rosterOnlyNames = append(snapshot.rosterOnlyNames, entry.Name)
		}
	}
	s.frozenOrdinals.Store(&snapshot)
}

// WithFrozenOrdinals returns the network with the ordinals that FreezeOrdinals has saved.
func (s *Store) WithFrozenOrdinals(n *v1alpha1.ValidatorNetwork) *v1alpha1.ValidatorNetwork {
	snapshot := s.frozenOrdinals.Load()
	if n == nil || snapshot == nil || !snapshot.differsFrom(n.Spec.Workload) {
		return n
	}
	n = n.DeepCopy()
	snapshot.apply(n)
	return n
}

// ordinalSnapshot holds the lists that determine the ordinals. The names in the spec come first, and then the names
// that are only in status.roster.
type ordinalSnapshot struct {
	specNames, rosterOnlyNames []string
	nodes                      []v1alpha1.NodeSpec
	followers                  []v1alpha1.FollowerSpec
}

// differsFrom reports whether an edit may have changed the ordinals.
func (o ordinalSnapshot) differsFrom(spec v1alpha1.WorkloadSpec) bool {
	// A switch between named validators and one shared StatefulSet leaves no way to map the old ordinals to the new.
	if (len(o.specNames) == 0) != (len(spec.Names) == 0) {
		return false
	}
	return !slices.Equal(o.specNames, spec.Names) || !slices.Equal(o.nodes, spec.Nodes) || !slices.Equal(o.followers, spec.Followers)
}

// apply replaces the lists of n with the saved lists, and renumbers status.roster accordingly.
func (o ordinalSnapshot) apply(n *v1alpha1.ValidatorNetwork) {
	n.Spec.Workload.Followers = slices.Clone(o.followers)
	n.Spec.Workload.Nodes = slices.Clone(o.nodes)
	if len(o.specNames) == 0 {
		return
	}
	n.Spec.Workload.Names = slices.Clone(o.specNames)
	names := slices.Concat(o.specNames, o.rosterOnlyNames)
	for i := range n.Status.Roster {
		entry := &n.Status.Roster[i]
		if !slices.Contains(names, entry.Name) {
			names = append(names, entry.Name)
		}
		entry.Ordinal = int32(slices.Index(names, entry.Name))
	}
	slices.SortFunc(n.Status.Roster, func(a, b v1alpha1.RosterEntry) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
}

// updateWithFrozenOrdinals is like update, but mutate and the result see the ordinals that FreezeOrdinals has saved.
func (s *Store) updateWithFrozenOrdinals(
	ctx context.Context, token int64, scope writeScope, mutate func(*v1alpha1.ValidatorNetwork) bool,
) (*v1alpha1.ValidatorNetwork, error) {
	updated, err := s.update(ctx, token, scope, func(n *v1alpha1.ValidatorNetwork) bool {
		reordered := s.WithFrozenOrdinals(n)
		changed := mutate(reordered)
		if reordered != n { // convert back to the current ordinals before the write
			ordinalSnapshot{specNames: n.Spec.Workload.Names, nodes: n.Spec.Workload.Nodes, followers: n.Spec.Workload.Followers}.apply(reordered)
			*n = *reordered
		}
		n.Status.Workloads = workloadsOf(n)
		return changed
	})
	return s.WithFrozenOrdinals(updated), err
}
