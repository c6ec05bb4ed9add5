package roster

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Members returns the names of the network's members: the validators that the last accepted plan chose to be
// staked. It is empty for a network that has not been compared with the chain yet. Releases without
// status.members recorded only a count, so their members are derived from status.roster.
func Members(n *v1alpha1.ValidatorNetwork) []string {
	if len(n.Status.Members) > 0 || !HasAcceptedPlan(n) {
		return n.Status.Members
	}
	var staked, others []string
	for _, e := range n.Status.Roster {
		switch name := entryName(n, e); {
		case slices.Contains(n.Spec.Retired, name) || slices.Contains(n.Status.Retired, name):
		case hasStake(e) || chain.Status(e.State) == chain.Moved:
			staked = append(staked, name)
		default:
			others = append(others, name)
		}
	}
	count := cmp.Or(int(n.Status.Wanted), int(n.Spec.Wanted), int(n.Spec.Validators), len(staked))
	all := slices.Concat(staked, others)
	return all[:min(count, len(all))]
}

// HasAcceptedPlan reports whether an operation of any Rollcall release has set the network's validator count.
func HasAcceptedPlan(n *v1alpha1.ValidatorNetwork) bool {
	setCount := func(op v1alpha1.Operation) bool {
		return op.Phase == v1alpha1.OperationSucceeded &&
			slices.Contains([]string{"scale-up", "scale-down", "remove", "replace", "restore-state"}, op.Type)
	}
	if op := n.Status.LastOperation; op != nil && setCount(*op) {
		return true
	}
	return slices.ContainsFunc(n.Status.History, setCount) ||
		slices.ContainsFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldmanager.Rollcall })
}

func entryName(n *v1alpha1.ValidatorNetwork, e v1alpha1.RosterEntry) string {
	return cmp.Or(e.Name, PodName(n.Spec.Workload.StatefulSet, int(e.Ordinal)))
}

func hasStake(e v1alpha1.RosterEntry) bool { return chain.Status(e.State).Eligible() }

// preferred returns the validators that join before any other candidate: those that still have
// a stake, then those that a user has cleared from spec.retired since the last accepted plan.
func preferred(n *v1alpha1.ValidatorNetwork) []string {
	var staked, cleared []string
	for _, e := range n.Status.Roster {
		switch name := entryName(n, e); {
		case hasStake(e):
			staked = append(staked, name)
		case slices.Contains(n.Status.Retired, name):
			cleared = append(cleared, name)
		}
	}
	return slices.Concat(staked, cleared)
}

// HasMembers reports whether the network has accepted members. Without them, only the order of
// the list decides who is a validator.
func (o Order) HasMembers() bool { return len(o.members) > 0 }

// Members returns the accepted members that are not retired.
func (o Order) Members() Ordinals { return Ordinals(o.active(o.members)).And(nil) }

// active returns the ordinals of the names that exist and are not retired, in the same order.
func (o Order) active(names []string) (ordinals []int) {
	for _, name := range names {
		if ordinal, ok := o.validatorNamed(name); ok && ordinal >= o.first && !o.IsRetired(ordinal) {
			ordinals = append(ordinals, ordinal)
		}
	}
	return ordinals
}

// Names returns the names of validators.
func (o Order) Names(validators Ordinals) []string {
	names := make([]string, len(validators))
	for i, ordinal := range validators {
		names[i] = o.Name(ordinal)
	}
	return names
}

// Listed returns the validators of spec.workload.names; none with one shared StatefulSet.
func (o Order) Listed() (all Ordinals) {
	for ordinal := range o.listed {
		all = append(all, ordinal)
	}
	return all
}

// First returns the validators that the network has at the given count. A count below the number of members
// drops the last members, and a higher count adds the next candidates. If there are too few candidates, it
// returns all of them together with an error.
func (o Order) First(count int) (Ordinals, error) {
	validators := o.Members()
	if len(validators) >= count {
		return validators[:count], nil
	}
	add := func(ordinal int) {
		if len(validators) >= count || o.IsRetired(ordinal) || o.Unlisted(ordinal) {
			return
		}
		if i, found := slices.BinarySearch(validators, ordinal); !found {
			validators = slices.Insert(validators, i, ordinal)
		}
	}
	for _, ordinal := range o.active(o.preferred) {
		add(ordinal)
	}
	for ordinal := o.first; len(validators) < count; ordinal++ {
		if o.Unlisted(ordinal) {
			return validators, fault.New(fault.Config, "the desired count is %d, but only %d of the %d listed validators are not retired", count, len(validators), o.listed).
				Hint("%s", o.OrAddCandidate(remedy.New("add a name to spec.workload.names, or %s", remedy.ChooseCount.As("lower the count")), ordinal))
		}
		add(ordinal)
	}
	return validators, nil
}

// CandidateAnnotation is set on a Secret that add-candidate has generated. Its value is the validator's name.
const CandidateAnnotation = "rollcall.dev/candidate"

// GeneratesKeys reports whether add-candidate supports the chain.
func (o Order) GeneratesKeys() bool { return o.generatesKeys }

// OrAddCandidate appends the add-candidate command to advice, if that command supports the chain.
func (o Order) OrAddCandidate(advice remedy.Advice, ordinal int) remedy.Advice {
	name := o.Name(ordinal)
	switch {
	case !o.generatesKeys:
		return advice
	case o.Unlisted(ordinal):
		name = "NAME"
	}
	return remedy.New("%s; for a new validator without keys, run: %s", advice, remedy.AddCandidate(name))
}

// Next returns the validator that joins when the count rises above count. It is Unlisted if there is no such name.
func (o Order) Next(count int) int {
	before, _ := o.First(count) // with too few names, both results are the same
	after, _ := o.First(count + 1)
	return append(after.Without(before), o.end())[0]
}

// Skipped returns the validators that are neither members nor retired, and precede a member in
// the order. They result from an edit of spec.retired or spec.workload.names.
func (o Order) Skipped() (skipped Ordinals) {
	members := o.Members().Below(o.end())
	if len(members) == 0 {
		return nil
	}
	for ordinal := o.first; ordinal < members[len(members)-1]; ordinal++ {
		if !members.Has(ordinal) && !o.IsRetired(ordinal) {
			skipped = append(skipped, ordinal)
		}
	}
	return skipped
}

// IsIdle reports whether a validator's pod does not count as a validator: it is retired or skipped.
func (o Order) IsIdle(ordinal int) bool { return o.IsRetired(ordinal) || o.Skipped().Has(ordinal) }

// Count converts the replicas of the shared StatefulSet into a number of validators. A skipped validator does
// not count, because its pod runs only to let members with higher ordinals run. Replicas beyond the last
// member request more validators. Skipped validators join first in that case, so they count.
func (o Order) Count(replicas int) int {
	var pods Ordinals
	for ordinal := o.first; ordinal < o.first+replicas; ordinal++ {
		if !o.IsRetired(ordinal) {
			pods = append(pods, ordinal)
		}
	}
	counted := pods.Without(o.Skipped())
	if len(counted.Without(o.Members())) > 0 {
		return len(pods)
	}
	return len(counted)
}

// withMembers returns the order with the network's accepted members.
func (o Order) withMembers(n *v1alpha1.ValidatorNetwork) Order {
	if control.Disabled("members-by-name") {
		return o
	}
	o.members = Members(n)
	if o.HasMembers() {
		o.preferred = preferred(n)
	}
	return o
}
