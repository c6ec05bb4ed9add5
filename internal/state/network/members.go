package network

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Membership lists by name the validators that should be staked (the members), and those that are retired.
type Membership struct {
	Members []string
	Retired []string
}

// MembershipOf returns the membership in which the given validators are the members.
func MembershipOf(o roster.Order, members roster.Ordinals) Membership {
	return Membership{Members: o.Names(members), Retired: o.RetiredNames()}
}

// adoptMembers fills an empty status.members if the result is unambiguous: an earlier release accepted the
// members, or exactly the first validators have a stake.
func adoptMembers(n *v1alpha1.ValidatorNetwork) (changed bool) {
	if len(n.Status.Members) > 0 || n.Status.Wanted == 0 {
		return false
	}
	members := roster.Members(n)
	if len(members) == 0 {
		members = stakedInOrder(n)
	}
	if len(members) != int(n.Status.Wanted) {
		return false
	}
	n.Status.Members = members
	return true
}

// stakedInOrder returns the roster's validators with a stake, or nil if one of them follows a
// validator that has none and is not retired.
func stakedInOrder(n *v1alpha1.ValidatorNetwork) (names []string) {
	o := roster.OrderOf(n)
	var staked, unstaked roster.Ordinals
	for _, e := range n.Status.Roster {
		switch chain.Status(e.State) {
		case chain.Bonded, chain.Waiting, chain.Jailed, chain.Moved:
			staked = append(staked, int(e.Ordinal))
		default:
			unstaked = append(unstaked, int(e.Ordinal))
		}
	}
	staked = slices.DeleteFunc(staked, o.IsRetired)
	unstaked = slices.DeleteFunc(unstaked.And(o.Listed().Without(staked)), o.IsRetired)
	if len(staked) == 0 || len(unstaked.Below(staked[len(staked)-1])) > 0 {
		return nil
	}
	return o.Names(staked)
}

// Request is a user's edit of the desired count and the retired validators.
type Request struct {
	Wanted  int32    `json:"wanted"`
	Retired []string `json:"retired"`
}

// Apply makes the edit in a copy of the network that is held in memory.
func (r Request) Apply(n *v1alpha1.ValidatorNetwork) {
	// An absent list would fall back to status.retired.
	n.Spec.Wanted, n.Spec.Retired = r.Wanted, append([]string{}, r.Retired...)
	n.ManagedFields = nil // the count is the user's, whichever tool wrote the field before
}

// Request writes a user's edit into the spec in one write, without the lock. decide computes
// the edit from the current network, and is called again after a conflict. With several
// clusters it writes to a majority.
func (s *Store) Request(ctx context.Context, decide func(*v1alpha1.ValidatorNetwork) (Request, error)) error {
	return s.retryConflicts(ctx, func(ctx context.Context) error {
		r, err := s.read(ctx)
		if err != nil {
			return err
		}
		request, err := decide(r.network)
		if err != nil {
			return err
		}
		retired := []any{} // null would delete the list
		for _, name := range request.Retired {
			retired = append(retired, name)
		}
		edit := document{"spec": document{"wanted": int64(request.Wanted), "retired": retired}}
		if !r.replicated() {
			return s.patch(ctx, &r.replicas[0], edit)
		}
		edit["status"] = nil // the status does not reflect the edit yet, so leave it unchanged
		_, err = s.replicate(ctx, r, merged(r.document, edit))
		return err
	})
}

// KeepOrder makes later updates present status.roster in the order of n's spec.workload.names. A step
// identifies validators by their index in the list that it read. Without KeepOrder, an edit of the list during
// the step would make it write one validator's state into another's entry. The same applies to
// spec.workload.nodes and spec.workload.followers.
func (s *Store) KeepOrder(n *v1alpha1.ValidatorNetwork) {
	w := n.Spec.Workload
	order := listOrder{listed: slices.Clone(w.Names), nodes: slices.Clone(w.Nodes), followers: slices.Clone(w.Followers)}
	for _, e := range n.Status.Roster {
		if len(order.listed) > 0 && int(e.Ordinal) >= len(order.listed) {
			order.unlisted = append(order.unlisted, e.Name)
		}
	}
	s.order.Store(&order)
}

// InKeptOrder returns the network in the order that KeepOrder has set.
func (s *Store) InKeptOrder(n *v1alpha1.ValidatorNetwork) *v1alpha1.ValidatorNetwork {
	order := s.order.Load()
	if n == nil || order == nil || !order.differs(n.Spec.Workload) {
		return n
	}
	n = n.DeepCopy()
	order.apply(n)
	return n
}

// listOrder assigns ordinals to names: first the listed names, then those only in the roster.
type listOrder struct {
	listed, unlisted []string
	nodes            []v1alpha1.NodeSpec
	followers        []v1alpha1.FollowerSpec
}

// differs reports whether an edit may have changed the ordinals.
func (o listOrder) differs(w v1alpha1.WorkloadSpec) bool {
	if (len(o.listed) == 0) != (len(w.Names) == 0) {
		return false
	}
	return !slices.Equal(o.listed, w.Names) || !slices.Equal(o.nodes, w.Nodes) || !slices.Equal(o.followers, w.Followers)
}

func (o listOrder) apply(n *v1alpha1.ValidatorNetwork) {
	n.Spec.Workload.Followers = slices.Clone(o.followers)
	n.Spec.Workload.Nodes = slices.Clone(o.nodes)
	if len(o.listed) == 0 {
		return
	}
	n.Spec.Workload.Names = slices.Clone(o.listed)
	names := slices.Concat(o.listed, o.unlisted)
	for i := range n.Status.Roster {
		e := &n.Status.Roster[i]
		if !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
		e.Ordinal = int32(slices.Index(names, e.Name))
	}
	slices.SortFunc(n.Status.Roster, func(a, b v1alpha1.RosterEntry) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
}

// updateInKeptOrder is update for a caller that identifies validators by ordinal.
func (s *Store) updateInKeptOrder(ctx context.Context, token int64, e extent, mutate func(*v1alpha1.ValidatorNetwork) bool) (*v1alpha1.ValidatorNetwork, error) {
	out, err := s.update(ctx, token, e, func(n *v1alpha1.ValidatorNetwork) bool {
		kept := s.InKeptOrder(n)
		changed := mutate(kept)
		if kept != n {
			listOrder{listed: n.Spec.Workload.Names, nodes: n.Spec.Workload.Nodes, followers: n.Spec.Workload.Followers}.apply(kept)
			*n = *kept
		}
		return changed
	})
	return s.InKeptOrder(out), err
}
