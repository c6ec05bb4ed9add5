package plan

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the rules for restarting a follower: a managed node without a stake, such as a sentry. Validators
// that reach the chain only through a follower miss blocks while it is down, so its restart counts as a restart of
// those validators.

// redialTime is how long validators may take to connect to a sentry after its restart.
const redialTime = 30 * time.Second

// RunningFollowers returns the followers whose pods Rollcall can restart.
func RunningFollowers(states *workload.NodeStates) roster.Ordinals {
	return slices.DeleteFunc(states.Layout.Followers(),
		func(ordinal int) bool {
			return !states.ByOrdinal[ordinal].ExpectsPod || states.Layout.IsWatchOnly(ordinal)
		})
}

// RequireValidFollower returns an error for a node that is listed as a follower, but has a stake or serves another
// chain.
func RequireValidFollower(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, follower census.Validator) error {
	reason, cause := observed.FollowerMisconfiguration(follower)
	if reason == "" {
		return nil
	}
	return fault.New(fault.Refused, "%s is not restarted", observed.DisplayName(follower.Ordinal)).Because("%s",
		cause).WithAdvice("%s", observed.Finding(vnet, follower).FullAdvice())
}

// nextFollower selects the next follower to restart, once no validator is left to restart. Followers restart one at a
// time. Failed followers go first, and the followers on which validators depend go last.
//
// If no follower can restart safely yet, the batch is empty. Either waitFor then describes what to wait for, or refusal
// explains why the restart is refused.
func nextFollower(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, remaining roster.Ordinals,
) (batch []census.Validator, waitFor string, refusal error) {
	candidates := slices.DeleteFunc(observed.Followers(), func(follower census.Validator) bool { return !remaining.Has(follower.Ordinal) })
	if len(candidates) == 0 {
		return nil, "", nil
	}
	for _, isWorking := range []bool{false, true} {
		for _, follower := range candidates {
			if observed.IsReadyAndSynced(follower) == isWorking &&
				(len(ValidatorsDependingOn(observed, follower)) == 0 && mayRestartNonSigning(observed, follower) || guardswitch.DisabledByTest("last-sentry")) {
				return []census.Validator{follower}, "", nil
			}
		}
	}
	waitFor, refusal = checkSoleRelayFollower(vnet, observed, candidates[0])
	if waitFor != "" || refusal != nil {
		return nil, waitFor, refusal
	}
	return candidates[:1], "", nil
}

// checkSoleRelayFollower checks the restart of a follower that is the only connection of some validators. It applies the
// rules for restarting those validators, because they will miss blocks too.
func checkSoleRelayFollower(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, sentry census.Validator) (waitFor string, refusal error) {
	for _, other := range observed.Followers() {
		if other.Ordinal != sentry.Ordinal && observed.IsReadyAndSynced(other) && observed.TakenAt.Sub(workload.StartedAt(other.Pod)) < redialTime {
			return "the validators to connect to " + observed.DisplayName(other.Ordinal), nil
		}
	}
	var cutOff []census.Validator
	dependents := ValidatorsDependingOn(observed, sentry)
	for _, member := range oneNodePerValidator(observed, nil) {
		if dependents.Has(observed.NodeStates.Layout.ValidatorOf(member.Ordinal)) {
			cutOff = append(cutOff, member)
		} else if member.SetEntry != nil && !IsDependable(observed, member) {
			return observed.DisplayName(member.Ordinal) + " to sign from a ready pod: other validators depend on " + observed.DisplayName(sentry.Ordinal), nil
		}
	}
	switch {
	case pausesChain(observed, sentry):
		return "", pauseRefusal(observed, sentry).WithAdvice("%s", addSentryAdvice(observed, dependents))
	case !staysConnected(observed, sentry):
		return "", disconnectError(observed, sentry)
	case maxStoppable(vnet, observed, cutOff) < len(cutOff):
		return "", fault.New(fault.Refused, "%s is not restarted, because the chain cannot spare %s, which have no other connection",
			observed.DisplayName(sentry.Ordinal), fault.JoinNames(observed.NodeStates.Layout.Names(dependents))).
			WithAdvice("%s", addSentryAdvice(observed, dependents))
	}
	return "", nil
}

// pausesChain reports whether a node is a follower whose restart would stop block production, because the signing
// validators form a quorum only through that follower.
func pausesChain(observed *census.Census, node census.Validator) bool {
	return node.IsFollower() && !observed.IsHalted() &&
		staysConnected(observed) && !staysConnected(observed, node)
}

func addSentryAdvice(observed *census.Census, dependents roster.Ordinals) remedy.Advice {
	return remedy.New("repair or add another sentry, list it in the validators' p2p.persistent_peers, and restart them first: %s",
		remedy.Roll(observed.NodeStates.Layout.Names(dependents)...))
}

// CheckFollowerCanStayDown returns an error if validators depend on a follower that is about to stop for an unknown
// time.
func CheckFollowerCanStayDown(observed *census.Census, node census.Validator) error {
	if !node.IsFollower() || observed.IsHalted() {
		return nil
	}
	dependents := ValidatorsDependingOn(observed, node)
	if len(dependents) == 0 {
		return CheckNonSigningRestart(observed, node)
	}
	return fault.New(fault.Refused, "%s would miss blocks until %s has synced again",
		fault.JoinNames(observed.NodeStates.Layout.Names(dependents)), observed.DisplayName(node.Ordinal)).
		Because("no other connection to the chain is known").WithAdvice("%s", addSentryAdvice(observed, dependents))
}

// meshWithoutUnreachableSentries returns the connections on which the restart of a follower may rely. Suppose that a
// sentry runs, but does not answer RPC requests, so that its node ID is unknown. In a validator's peer list, that
// sentry looks like a peer outside the ValidatorNetwork, and so like a second connection to the chain. If there is such
// a follower, the validators' outside peers are therefore left out.
func meshWithoutUnreachableSentries(observed *census.Census) mesh.Mesh {
	isUnreachable := func(validator census.Validator) bool {
		_, reported := observed.Mesh[validator.Ordinal]
		return !reported && workload.NodeContainerStatus(validator.Pod).State.Running != nil
	}
	if !slices.ContainsFunc(observed.Followers(), isUnreachable) {
		return observed.Mesh
	}
	known := observed.Mesh.WithoutOutsidePeers()
	for ordinal, node := range observed.Mesh {
		if roster.IsFollower(ordinal) {
			known[ordinal] = node
		}
	}
	return known
}

// WithCurrentOrdinals returns a copy of a recorded rolling restart with the followers' current ordinals. Those ordinals
// change when spec.workload.followers is edited, so the followers are looked up by name. r may be nil.
func (r *RollingRestart) WithCurrentOrdinals(layout roster.Layout) *RollingRestart {
	if r == nil {
		return nil
	}
	updated := *r
	updated.Ordinals = slices.Clone(roster.WithoutFollowers(r.Ordinals))
	for _, ordinal := range layout.Followers() {
		// If the plan was too long for the status, it was recorded without the names. In that case, use the recorded
		// ordinals.
		if slices.Contains(r.Followers, layout.Name(ordinal)) || len(r.Followers) == 0 && r.Ordinals.Has(ordinal) {
			updated.Ordinals = append(updated.Ordinals, ordinal)
		}
	}
	return &updated
}
