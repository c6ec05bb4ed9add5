package plan

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the rules for restarting a follower: a managed node without a stake, such as a sentry. Validators
// that reach the chain only through a follower miss blocks while it is down, so its restart counts as a restart of
// those validators.

// redialTime is how long validators may take to connect to a sentry that has returned.
const redialTime = 30 * time.Second

// RunningFollowers returns the followers whose pods Rollcall can restart.
func RunningFollowers(u *workload.Units) roster.Ordinals {
	return slices.DeleteFunc(u.Order.Followers(), func(o int) bool { return !u.Each[o].Asked || u.Order.WatchOnly(o) })
}

// RefuseMisfit returns an error for a node that is listed as a follower, but has a stake or serves another chain.
func RefuseMisfit(n *v1alpha1.ValidatorNetwork, c *census.Census, v census.Validator) error {
	reason, why := c.Misfit(v)
	if reason == "" {
		return nil
	}
	return fault.New(fault.Refused, "%s is not restarted", c.Title(v.Ordinal)).Because("%s", why).Hint("%s", c.Finding(n, v).Next())
}

// nextFollower selects the next restart once only followers are left. They restart one at a time: failed ones
// first, and those on which validators depend last.
func nextFollower(
	n *v1alpha1.ValidatorNetwork, c *census.Census, left roster.Ordinals,
) (batch []census.Validator, waitFor string, refusal error) {
	due := slices.DeleteFunc(c.Followers(), func(v census.Validator) bool { return !left.Has(v.Ordinal) })
	if len(due) == 0 {
		return nil, "", nil
	}
	for _, serves := range []bool{false, true} {
		for _, v := range due {
			if c.Serves(v) == serves &&
				(len(Dependents(c, v)) == 0 && mayRestartNonSigning(c, v) || control.Disabled("last-sentry")) {
				return []census.Validator{v}, "", nil
			}
		}
	}
	waitFor, refusal = refuseLastSentry(n, c, due[0])
	if waitFor != "" || refusal != nil {
		return nil, waitFor, refusal
	}
	return due[:1], "", nil
}

// refuseLastSentry applies the rules of a validator's restart to the validators behind a follower.
func refuseLastSentry(n *v1alpha1.ValidatorNetwork, c *census.Census, v census.Validator) (waitFor string, refusal error) {
	for _, other := range c.Followers() {
		if other.Ordinal != v.Ordinal && c.Serves(other) && c.Taken.Sub(workload.Started(other.Pod)) < redialTime {
			return "the validators to connect to " + c.Title(other.Ordinal), nil
		}
	}
	var behind []census.Validator
	dependents := Dependents(c, v)
	for _, member := range oneNodeEach(c, nil) {
		if dependents.Has(c.Units.Order.ValidatorOf(member.Ordinal)) {
			behind = append(behind, member)
		} else if member.Member != nil && !dependable(c, member) {
			return c.Title(member.Ordinal) + " to sign from a ready pod: other validators depend on " + c.Title(v.Ordinal), nil
		}
	}
	switch {
	case pausesChain(c, v):
		return "", refusePause(c, v).Hint("%s", anotherSentry(c, dependents))
	case !staysConnected(c, v):
		return "", refuseDisconnect(c, v)
	case mayStop(n, c, behind) < len(behind):
		return "", fault.New(fault.Refused, "%s is not restarted, because the chain cannot spare %s, which have no other connection",
			c.Title(v.Ordinal), fault.Names(c.Units.Order.Names(dependents))).
			Hint("%s", anotherSentry(c, dependents))
	}
	return "", nil
}

// pausesChain reports whether a quorum of signing validators is known to be connected only through a follower.
func pausesChain(c *census.Census, v census.Validator) bool {
	return v.Follower() && !c.Halted() &&
		staysConnected(c) && !staysConnected(c, v)
}

func anotherSentry(c *census.Census, dependents roster.Ordinals) remedy.Advice {
	return remedy.New("repair or add another sentry, list it in the validators' p2p.persistent_peers, and restart them first: %s",
		remedy.Roll(c.Units.Order.Names(dependents)...))
}

// RefuseLongOutage refuses to stop a follower for an unknown time while validators depend on it.
func RefuseLongOutage(c *census.Census, v census.Validator) error {
	if !v.Follower() || c.Halted() {
		return nil
	}
	dependents := Dependents(c, v)
	if len(dependents) == 0 {
		return RefuseRelay(c, v)
	}
	return fault.New(fault.Refused, "%s would miss blocks until %s has synced again",
		fault.Names(c.Units.Order.Names(dependents)), c.Title(v.Ordinal)).
		Because("no other connection to the chain is known").Hint("%s", anotherSentry(c, dependents))
}

// withoutSilentSentries returns the connections on which the restart of a follower may rely. A follower that
// runs and does not respond has no known ID, so any unknown peer of a validator may be that node.
func withoutSilentSentries(c *census.Census) mesh.Mesh {
	silent := func(v census.Validator) bool {
		_, reported := c.Mesh[v.Ordinal]
		return !reported && workload.NodeStatus(v.Pod).State.Running != nil
	}
	if !slices.ContainsFunc(c.Followers(), silent) {
		return c.Mesh
	}
	known := c.Mesh.Identified()
	for o, node := range c.Mesh {
		if roster.IsFollower(o) {
			known[o] = node
		}
	}
	return known
}

// In returns a copy of a recorded rolling restart with the followers' current ordinals, which change when the
// spec's list is edited. r may be nil.
func (r *Rolling) In(order roster.Order) *Rolling {
	if r == nil {
		return nil
	}
	now := *r
	now.Ordinals = slices.Clone(roster.WithoutFollowers(r.Ordinals))
	for _, o := range order.Followers() {
		// A plan that is too long for the status has no names.
		if slices.Contains(r.Followers, order.Name(o)) || len(r.Followers) == 0 && r.Ordinals.Has(o) {
			now.Ordinals = append(now.Ordinals, o)
		}
	}
	return &now
}
